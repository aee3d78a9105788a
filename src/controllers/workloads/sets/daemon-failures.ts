/**
 * What a DaemonSet remembers of its nodes: the backoff of failing pods, and where writes were rejected.
 *
 * Unlike upstream, the replacement of a failed pod also waits for the backoff under `maxSurge`.
 */

import { inNamespace } from '../../../apiserver/resources/change.ts';
import { phaseOf } from '../../../apiserver/resources/controlled.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { inform, warn } from '../../runtime/events.ts';

export const COMPONENT = 'daemonset-controller';
const FAILED = 'FailedDaemonPod';
const FIRST_BACKOFF_MS = 1_000;
const MAX_BACKOFF_MS = 900_000;
/** A node without a failure for this long starts over. */
const RESET_MS = 2 * MAX_BACKOFF_MS;
const MAX_NODES = 2_000;

/** Of one generation of one set. */
export interface Troubles {
  /** When a failed pod of the node was last deleted, and how long the next has to wait. */
  failures: [node: string, at: number, delay: number][];
  /** Nodes whose pod could not be created or deleted, the most recent last. */
  rejected: string[];
}

const noteKey = (item: string): string => `daemon troubles ${item}`;
const versionOf = ({ metadata }: KubeObject): string => `${metadata.uid} ${metadata.generation}`;

export async function readTroubles(cluster: ControllerClient, set: KubeObject): Promise<Troubles> {
  const note = await cluster.notes.get<Troubles & { version: string }>(noteKey(inNamespace(set)));
  if (note?.version !== versionOf(set)) return { failures: [], rejected: [] };
  return { failures: note.failures.filter(([, at]) => cluster.now - at <= RESET_MS), rejected: note.rejected };
}

export function saveTroubles(cluster: ControllerClient, set: KubeObject, troubles: Troubles): Promise<void> {
  const [failures, rejected] = [troubles.failures.slice(-MAX_NODES), troubles.rejected.slice(-MAX_NODES)];
  const note = failures.length + rejected.length > 0 ? { version: versionOf(set), failures, rejected } : undefined;
  return cluster.notes.set(noteKey(inNamespace(set)), note);
}

export const forgetTroubles = (cluster: ControllerClient, item: string): Promise<void> =>
  cluster.notes.set(noteKey(item), undefined);

/** By node, when the next failed pod may be deleted. */
export const retryTimes = ({ failures }: Troubles): Map<string, number> =>
  new Map(failures.map(([node, at, delay]) => [node, at + delay]));

export function withFailures(troubles: Troubles, nodes: ReadonlySet<string>, now: number): Troubles {
  const delays = new Map(troubles.failures.map(([node, , delay]) => [node, Math.min(2 * delay, MAX_BACKOFF_MS)]));
  const added: Troubles['failures'] = [...nodes].map((node) => [node, now, delays.get(node) ?? FIRST_BACKOFF_MS]);
  return { ...troubles, failures: [...troubles.failures.filter(([node]) => !nodes.has(node)), ...added] };
}

export const withRejections = (troubles: Troubles, nodes: ReadonlySet<string>): Troubles => ({
  ...troubles,
  rejected: [...troubles.rejected.filter((node) => !nodes.has(node)), ...nodes],
});

export function reportFinished(
  cluster: ControllerClient,
  set: KubeObject,
  node: string,
  pod: KubeObject,
): Promise<void> {
  const where = `daemon pod ${inNamespace(pod)} on node ${node}`;
  if (phaseOf(pod) === 'Failed')
    return warn(cluster, set, {
      component: COMPONENT,
      reason: FAILED,
      message: `Found failed ${where}, will try to kill it`,
    });
  const message = `Found succeeded ${where}, will try to delete it`;
  return inform(cluster, set, { component: COMPONENT, reason: 'SucceededDaemonPod', message });
}
