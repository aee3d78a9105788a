/** Evaluates `podFailurePolicy` and `successPolicy`. */

import { inNamespace } from '../../../apiserver/resources/change.ts';
import { at, int, list, objects, present, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { IndexSet } from './index-set.ts';

export interface FailureMatch {
  action: string;
  message: string;
}

/** What a rule finds in a failed pod, as the start of a message. */
function finding({ onExitCodes, onPodConditions }: JsonObject, pod: KubeObject): string | undefined {
  if (!present(onExitCodes)) {
    const found = objects(at(pod, 'status', 'conditions')).find(({ type, status }) =>
      objects(onPodConditions).some((pattern) => pattern.type === type && pattern.status === status),
    );
    return found && `Pod ${inNamespace(pod)} has condition ${found.type}`;
  }
  const only = at(onExitCodes, 'containerName');
  const isIn = at(onExitCodes, 'operator') === 'In';
  const found = ['containerStatuses', 'initContainerStatuses']
    .flatMap((key) => objects(at(pod, 'status', key)))
    .map(({ name, state }) => ({ name, code: int(at(state, 'terminated', 'exitCode')) }))
    .filter(({ name, code }) => code !== 0 && (!present(only) || name === only))
    .find(({ code }) => list(at(onExitCodes, 'values')).includes(code) === isIn);
  return found && `Container ${found.name} for pod ${inNamespace(pod)} failed with exit code ${found.code}`;
}

/** The first rule that matches a failed pod. */
export function matchFailurePolicy(job: KubeObject, pod: KubeObject): FailureMatch | undefined {
  for (const [i, rule] of objects(at(job, 'spec', 'podFailurePolicy', 'rules')).entries()) {
    const found = finding(rule, pod);
    const action = text(rule.action);
    if (found !== undefined) return { action, message: `${found} matching ${action} rule at index ${i}` };
  }
  return undefined;
}

/** The position of the first rule that is met, or -1. */
export function matchSuccessPolicy(job: KubeObject, succeeded: IndexSet): number {
  const completions = int(at(job, 'spec', 'completions'));
  return objects(at(job, 'spec', 'successPolicy', 'rules')).findIndex(({ succeededIndexes, succeededCount }) => {
    const enough = present(succeededCount) ? int(succeededCount) : Infinity;
    if (!present(succeededIndexes)) return succeeded.size >= Math.max(1, enough);
    const required = IndexSet.parse(text(succeededIndexes), completions);
    const common = required.size + succeeded.size - required.union(succeeded).size;
    return common >= Math.max(1, Math.min(required.size, enough));
  });
}
