/** Whether a kubelet starts a container again after it has exited. */
import { at, list, objects, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Container } from './containers.ts';

/** The action of the container's first rule for this exit code. */
export function ruleFor({ spec }: Container, exitCode: number): string | undefined {
  const rule = objects(spec.restartPolicyRules).find(
    ({ exitCodes }) => list(at(exitCodes, 'values')).includes(exitCode) === (at(exitCodes, 'operator') === 'In'),
  );
  return rule && text(rule.action);
}

export function restartsAfter(pod: KubeObject, container: Container, exitCode: number): boolean {
  const { role, spec } = container;
  if (role === 'ephemeral' || (role === 'init' && exitCode === 0)) return false;
  const policy = spec.restartPolicy ?? at(pod, 'spec', 'restartPolicy');
  return (
    ruleFor(container, exitCode) !== undefined || policy === 'Always' || (policy === 'OnFailure' && exitCode !== 0)
  );
}

/** Whether it is taken to run until it is stopped. Any other container is a task, which ends by itself. */
export const isServer = (pod: KubeObject, { role, spec }: Container): boolean =>
  role !== 'init' &&
  (role !== 'main' || spec.restartPolicy === 'Always' || at(pod, 'spec', 'restartPolicy') === 'Always');
