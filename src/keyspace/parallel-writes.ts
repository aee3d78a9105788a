import { isolateMemory } from '../util/memory-budget.ts';

/** Writes in flight share commits. Their number also bounds how long other requests wait for the CPU. */
const MAX_WRITES = 64;
const MAX_BYTES = 512 << 10;
/** Copies of an object that a write holds: old and new decoded, encoded, the proposal and its response. */
const COPIES = 6;

/**
 * Runs one write per object, in groups bounded by count and by stored bytes. Throws the first error once its group has
 * settled, so that no write outlives the call. `signal` releases the memory of a request that the runtime cancels.
 */
export async function writeInParallel<T>(
  objects: readonly T[],
  sizeOf: (object: T) => number,
  write: (object: T) => Promise<void>,
  signal?: AbortSignal,
): Promise<void> {
  for (const { members, bytes } of groupsOf(objects, sizeOf)) {
    const memory = isolateMemory.charge(COPIES * bytes);
    const release = (): void => memory.release();
    signal?.addEventListener('abort', release);
    const results = await Promise.allSettled(members.map(async (object) => write(object)));
    signal?.removeEventListener('abort', release);
    release();
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }
}

function* groupsOf<T>(
  objects: readonly T[],
  sizeOf: (object: T) => number,
): Generator<{ members: T[]; bytes: number }> {
  let group = { members: [] as T[], bytes: 0 };
  for (const object of objects) {
    const { length } = group.members;
    if (length === MAX_WRITES || (length > 0 && group.bytes + sizeOf(object) > MAX_BYTES)) {
      yield group;
      group = { members: [], bytes: 0 };
    }
    group.members.push(object);
    group.bytes += sizeOf(object);
  }
  if (group.members.length > 0) yield group;
}
