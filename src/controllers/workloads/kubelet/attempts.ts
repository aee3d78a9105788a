/** How each run of a simulated container ends. */

import { nameOf } from '../../../apiserver/resources/change.ts';
import { controllerOf } from '../../../apiserver/resources/controlled.ts';
import { type Script, scriptOf } from '../../../apiserver/resources/simulation/script.ts';
import { at } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { INDEX_FAILURES } from '../batch/job-pods.ts';
import { fingerprint } from '../uptime.ts';
import { COMPLETED, type Container, type Exit, podContainers } from './containers.ts';
import { isServer, restartsAfter } from './restarts.ts';

/** Owners are spread over 256 notes, each of which keeps the latest. */
const OWNERS_PER_NOTE = 32;

/** An unhealthy container hangs, so it does not react to SIGTERM. */
export const KILLED: Exit = { exitCode: 137, reason: 'Error' };

export interface Ending {
  exit: Exit;
  /** How long the run lasts. Undefined for a moment. */
  after: number | undefined;
  /** Every later run ends in the same way. */
  repeats: boolean;
}

export const isChosen = ({ containers }: Script, { name, role }: Container): boolean =>
  containers?.has(name) ?? role === 'main';

function failureOf({ behavior, exitCode }: Script): Exit | undefined {
  if (behavior === 'oom') return { exitCode: 137, reason: 'OOMKilled' };
  if (behavior === 'unhealthy') return KILLED;
  return behavior === 'fail' ? { exitCode, reason: 'Error' } : undefined;
}

/** Undefined if the run lasts until it is stopped. `attempt` counts from 0. */
export function endingOf(pod: KubeObject, container: Container, script: Script, attempt: number): Ending | undefined {
  const chosen = isChosen(script, container);
  const [exit, duration] = chosen ? [failureOf(script), script.duration] : [];
  if (exit !== undefined && attempt < script.failures) {
    // A pod that is to crash must not be Ready first, or its rollout would go on.
    const isAtOnce = restartsAfter(pod, container, exit.exitCode) || at(pod, 'spec', 'restartPolicy') === 'Always';
    return { exit, after: duration ?? (isAtOnce ? 0 : undefined), repeats: script.failures === Infinity };
  }
  if (isServer(pod, container) || (chosen && ['run', 'unready'].includes(script.behavior))) return undefined;
  return { exit: COMPLETED, after: duration ?? (container.role === 'init' ? 0 : undefined), repeats: true };
}

/**
 * How many attempts other pods have made before this one, where a failure is not retried in place. They may be gone, so a
 * note lists them. If it is lost, the count begins again.
 */
export async function earlierAttempts(
  cluster: ControllerClient,
  pod: KubeObject,
  job: KubeObject | undefined,
): Promise<number> {
  const script = scriptOf(pod);
  const exit = failureOf(script);
  if (exit === undefined || script.error !== undefined || script.failures === Infinity) return 0;
  const isFinal = (one: Container): boolean => isChosen(script, one) && !restartsAfter(pod, one, exit.exitCode);
  if (!podContainers(pod).some(isFinal)) return 0;
  const { annotations = {}, namespace, generateName, uid } = pod.metadata;
  if (INDEX_FAILURES.some((key) => annotations[key] !== undefined))
    return INDEX_FAILURES.reduce((sum, key) => sum + (Number(annotations[key]) || 0), 0);
  const owner = (job && controllerOf(job)) ?? controllerOf(pod);
  const [key, own] = [fingerprint(owner?.uid ?? `${namespace}/${generateName ?? nameOf(pod)}`), fingerprint(uid)];
  let earlier = 0;
  await cluster.notes.update<[string, string[]][]>(`failed attempts ${key.slice(0, 2)}`, (note) => {
    const byOwner = new Map(note);
    const failed = byOwner.get(key) ?? [];
    earlier = failed.includes(own) ? failed.indexOf(own) : failed.length;
    if (earlier < failed.length || earlier >= script.failures) return note;
    byOwner.delete(key);
    return [...byOwner.set(key, [...failed, own])].slice(-OWNERS_PER_NOTE);
  });
  return earlier;
}
