import { isolateMemory } from '../util/memory-budget.ts';
import { ApiError, isConflict } from './connection.ts';

const MAX_WRITES = 64;
const MAX_BYTES = 512 << 10;
/** Copies of an object that a write holds. */
const COPIES = 6;

/**
 * Runs one write per object, several at a time. A slow write keeps only its own place, and a rejected one stops no other.
 * Then throws the first error, a conflict only if there is no other. A busy server or failing storage ends it early.
 */
export async function writeEach<T>(
  objects: readonly T[],
  write: (object: T) => Promise<unknown>,
  sizeOf: (object: T) => number = () => 0,
): Promise<void> {
  const running = new Set<Promise<void>>();
  const errors: unknown[] = [];
  let [bytes, isStopped] = [0, false];
  for (const object of objects) {
    // A larger object takes half the allowance, so that a slow one does not run alone.
    const size = Math.min(sizeOf(object), MAX_BYTES / 2);
    while (running.size >= MAX_WRITES || bytes + size > MAX_BYTES) await Promise.race(running);
    if (isStopped) break;
    bytes += size;
    const memory = isolateMemory.charge(COPIES * sizeOf(object));
    const started: Promise<void> = write(object)
      .catch((error: unknown) => {
        errors.push(error);
        isStopped ||= !(error instanceof ApiError) || error.code === 429;
      })
      .then(() => {
        memory.release();
        bytes -= size;
        running.delete(started);
      });
    running.add(started);
  }
  await Promise.all(running);
  if (errors.length > 0) throw errors.find((error) => !isConflict(error)) ?? errors[0];
}
