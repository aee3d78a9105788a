/** Many writes of one run: side by side, and only while their cause holds. */
import { builtinRow } from '../../apiserver/admission/lookup.ts';
import { isDeleting } from '../../apiserver/resources/controlled.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { conflictError } from '../runtime/api-error.ts';
import type { ControllerClient } from '../runtime/client.ts';
import { STALL_MS } from '../runtime/step-pool.ts';
import { attemptAll, PARALLEL_WRITES, type Rejected } from '../runtime/write.ts';

/** Waits for all of a run's independent parts, and then throws the first error. The parts must not pause. */
export async function together<T extends readonly unknown[]>(...parts: T): Promise<{ [K in keyof T]: Awaited<T[K]> }> {
  await Promise.allSettled(parts);
  return Promise.all(parts);
}

/**
 * Writes in batches that double, so that a template that is always rejected costs one request. Stops after the batch
 * that brings the rejections above `tolerated`.
 */
export async function slowStart<T>(
  items: readonly T[],
  write: (item: T, index: number) => Promise<unknown>,
  tolerated = 0,
): Promise<Rejected<T>[]> {
  const rejected: Rejected<T>[] = [];
  for (let done = 0, size = 1; done < items.length; done += size, size = Math.min(2 * size, PARALLEL_WRITES)) {
    rejected.push(...(await attemptAll(items.slice(done, done + size), (item, i) => write(item, done + i))));
    if (rejected.length > tolerated) break;
  }
  return rejected;
}

/** Throws a conflict unless the stored workload still has this spec. A change has queued the next run. */
export async function confirmSpec(cluster: ControllerClient, owner: KubeObject): Promise<void> {
  const { namespace = '', name = '', uid, generation } = owner.metadata;
  const current = await cluster.get(builtinRow(owner.apiVersion!, `${owner.kind!.toLowerCase()}s`), namespace, name);
  const isSame = current !== undefined && current.metadata.uid === uid && current.metadata.generation === generation;
  if (!isSame || isDeleting(current) !== isDeleting(owner)) throw conflictError(`${owner.kind} ${name} has changed`);
}

/** A check to await before each write. It calls {@link confirmSpec} only in a run that has taken long. */
export function specGuard(cluster: ControllerClient, owner: KubeObject): () => Promise<void> {
  let checkedAt = cluster.startedAt;
  let check = Promise.resolve();
  return () => {
    if (cluster.now - checkedAt >= STALL_MS) {
      checkedAt = cluster.now;
      check = check.then(() => confirmSpec(cluster, owner));
    }
    return check;
  };
}
