import { isolateMemory } from './memory-budget.ts';

/** Writes in flight share commits. Their number also bounds how long other requests wait for the CPU. */
export const MAX_WRITES = 64;
const MAX_BYTES = 512 << 10;
/** Copies of an object that a write holds: old and new decoded, encoded, the proposal and its response. */
const COPIES = 6;

export interface PoolOptions<T> {
  concurrency?: number;
  /** An item's stored bytes, which bound the writes in flight too. */
  sizeOf?: (item: T) => number;
  /** Writes that take longer than `ms` give up their places, until `maxPending` are in flight. */
  stall?: { ms: number; maxPending: number };
  /** A further bound on the writes in flight, which may change. At least 1. */
  limit?: () => number;
  /** Whether no further write starts after this error. By default none does. */
  stopsAt?: (error: unknown) => boolean;
  /** Releases the memory of a request that the runtime cancels. */
  signal?: AbortSignal;
}

/** Holds a write's memory while it runs. Never rejects. */
async function settle<R>(
  write: () => Promise<R>,
  bytes: number,
  signal?: AbortSignal,
): Promise<PromiseSettledResult<R>> {
  const memory = isolateMemory.charge(COPIES * bytes);
  const release = (): void => memory.release();
  signal?.addEventListener('abort', release);
  try {
    return { status: 'fulfilled', value: await write() };
  } catch (reason) {
    return { status: 'rejected', reason };
  } finally {
    signal?.removeEventListener('abort', release);
    release();
  }
}

/** Starts one write per item, in order and several at a time. Returns the results of those that started, once all have ended. */
export async function runWrites<T, R>(
  items: readonly T[],
  write: (item: T, index: number) => Promise<R>,
  {
    concurrency = MAX_WRITES,
    sizeOf = () => 0,
    stall,
    limit = () => Infinity,
    stopsAt = () => true,
    signal,
  }: PoolOptions<T> = {},
): Promise<PromiseSettledResult<R>[]> {
  const results: Promise<PromiseSettledResult<R>>[] = [];
  const maxPending = stall?.maxPending ?? concurrency;
  // A large write that may stall leaves half the bytes to the others.
  const maxShare = stall ? MAX_BYTES / 2 : MAX_BYTES;
  let places = Math.min(concurrency, maxPending);
  let [pending, bytes, endedSinceTick, isStopped] = [0, 0, 0, false];
  let changed = Promise.withResolvers<void>();
  const tick = (): void => {
    if (endedSinceTick <= concurrency) places = Math.min(places + concurrency, maxPending);
    endedSinceTick = 0;
    changed.resolve();
  };
  const timer = stall && places < Math.min(items.length, maxPending) ? setInterval(tick, stall.ms) : undefined;
  for (const [index, item] of items.entries()) {
    const size = sizeOf(item);
    const share = Math.min(size, maxShare);
    while (pending >= Math.min(places, limit()) || bytes + share > MAX_BYTES) {
      changed = Promise.withResolvers();
      await changed.promise;
    }
    if (isStopped) break;
    pending++;
    bytes += share;
    const end = (result: PromiseSettledResult<R>): PromiseSettledResult<R> => {
      isStopped ||= result.status === 'rejected' && stopsAt(result.reason);
      pending--;
      bytes -= share;
      endedSinceTick++;
      changed.resolve();
      return result;
    };
    results.push(settle(() => write(item, index), size, signal).then(end));
  }
  if (timer !== undefined) clearInterval(timer);
  return Promise.all(results);
}
