/** What the controllers of nodes share. */
import { at, condition, objects, text } from '../../../../src/api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../../../src/api/object.ts';
import { formatTime } from '../../../../src/api/time.ts';
import { type Cluster, core } from '../../cluster.ts';
import { ApiError, isConflict } from '../../connection.ts';
import { backOff } from '../../events.ts';

export const nodes = core('nodes');

export const KUBELET = 'simulated-kubelet';

export const conditionsOf = (object: KubeObject): JsonObject[] => objects(at(object, 'status', 'conditions'));

/** 0 for an absent time. */
export const timeOf = (value: JsonValue | undefined): number => Date.parse(text(value)) || 0;
export const stamp = (time: number): string => formatTime(new Date(time));

/** Replaces or appends a condition. Its transition time moves only with its status. */
export function withCondition(conditions: JsonObject[], next: JsonObject, now: number): JsonObject[] {
  const known = condition(conditions, text(next.type));
  const lastTransitionTime = (known?.status === next.status && known?.lastTransitionTime) || stamp(now);
  const updated = { ...next, lastTransitionTime };
  return known === undefined ? [...conditions, updated] : conditions.map((one) => (one === known ? updated : one));
}

/** When a manager of this field last changed the object, by the server's clock. Undefined without managed fields. */
export function writtenAt({ metadata }: KubeObject, ...path: string[]): number | undefined {
  const entries = objects(at(metadata, 'managedFields')).filter((one) => at(one, 'fieldsV1', ...path) !== undefined);
  return Math.max(0, ...entries.map(({ time }) => timeOf(time))) || undefined;
}

/**
 * Does the writes for one object among many, so that its rejection holds up no other. Returns when to look again: at once
 * after a conflict. A rejection becomes an event, and the item is retried with backoff.
 */
export async function attempt(
  cluster: Cluster,
  subject: KubeObject,
  component: string,
  write: () => Promise<unknown>,
): Promise<number> {
  try {
    await write();
    return Infinity;
  } catch (error) {
    if (!(error instanceof ApiError) || error.code === 429) throw error;
    // Admission may deny with any code, and would do so again.
    if (isConflict(error) && !error.message.includes(' denied ')) return cluster.now;
    await backOff(cluster, subject, { component, reason: 'FailedSync', message: error.message });
    return Infinity;
  }
}

const PARALLEL = 16;

/** Returns the earliest of the due times. */
export async function inBatches<T>(items: readonly T[], run: (item: T) => Promise<number>): Promise<number> {
  let due = Infinity;
  for (let start = 0; start < items.length; start += PARALLEL) {
    // A run must not end while one of its writes is under way.
    for (const result of await Promise.allSettled(items.slice(start, start + PARALLEL).map(run))) {
      if (result.status === 'rejected') throw result.reason;
      due = Math.min(due, result.value);
    }
  }
  return due;
}
