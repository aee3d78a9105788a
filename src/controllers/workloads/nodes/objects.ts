/** What the controllers of nodes share. */
import { at, condition, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { formatTime } from '../../../machinery/api/time.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import { type ControllerClient, core } from '../../runtime/client.ts';

export { timeOf } from '../../../apiserver/resources/health/pods.ts';

export const nodes = core('nodes');

export const NODE_CONTROLLER = 'node-controller';

export const conditionsOf = (object: KubeObject): JsonObject[] => objects(at(object, 'status', 'conditions'));

export const stamp = (time: number): string => formatTime(new Date(time));

/** Replaces or appends a condition. Its transition time moves only with its status. */
export function withCondition(conditions: JsonObject[], next: JsonObject, now: number): JsonObject[] {
  const known = condition(conditions, text(next.type));
  const lastTransitionTime = (known?.status === next.status && known?.lastTransitionTime) || stamp(now);
  const updated = { ...next, lastTransitionTime };
  return known === undefined ? [...conditions, updated] : conditions.map((one) => (one === known ? updated : one));
}

/**
 * Queues the work whose id was not in the previous call for this key. Queueing it again would cost a row and cut its backoff
 * short. A call without work removes the note.
 */
export async function enqueueNew(
  cluster: ControllerClient,
  key: string,
  work: ReadonlyMap<string, WorkItem>,
): Promise<void> {
  const known = new Set(await cluster.notes.get<string[]>(`queued ${key}`));
  const added = [...work].flatMap(([id, item]) => (known.has(id) ? [] : [item]));
  await cluster.enqueue(added);
  await cluster.notes.set(`queued ${key}`, work.size > 0 ? [...work.keys()] : undefined);
}
