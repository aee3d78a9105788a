/** Many writes of one run: side by side, and only while their cause holds. */

import { builtinRow } from '../../apiserver/admission/lookup.ts';
import { isDeleting } from '../../apiserver/resources/controlled.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { conflictError } from '../runtime/api-error.ts';
import type { ControllerClient } from '../runtime/client.ts';
import { STALL_MS } from '../runtime/step-pool.ts';
import { attemptAll, PARALLEL_WRITES, type Rejected } from '../runtime/write.ts';

export interface SlowStart {
  /** It stops after the batch that brings the rejections above this. */
  tolerated?: number | undefined;
  /** Whether such a write is known to pass admission. */
  isProven?: boolean;
}

/** Writes in batches that double until one item is accepted, so that a template that is always rejected costs one request. */
export async function slowStart<T>(
  cluster: ControllerClient,
  items: readonly T[],
  write: (item: T, index: number) => Promise<unknown>,
  { tolerated = 0, isProven = false }: SlowStart = {},
): Promise<Rejected<T>[]> {
  const rejected: Rejected<T>[] = [];
  for (let done = 0; done < items.length && rejected.length <= tolerated;) {
    const from = done;
    done += isProven || done > rejected.length ? PARALLEL_WRITES : Math.min(from + 1, PARALLEL_WRITES);
    rejected.push(...(await attemptAll(cluster, items.slice(from, done), (item, i) => write(item, from + i))));
  }
  return rejected;
}

export const resourceOf = ({ apiVersion, kind }: KubeObject): Resource =>
  builtinRow(apiVersion!, `${kind!.toLowerCase()}s`);

/** Throws a conflict unless the stored workload still has this spec. A change has queued the next run. */
export async function confirmSpec(cluster: ControllerClient, owner: KubeObject): Promise<void> {
  const { namespace = '', name = '', uid, generation } = owner.metadata;
  const current = await cluster.get(resourceOf(owner), namespace, name);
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
