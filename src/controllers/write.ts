/** How a run makes writes that may fail without ending it. */
import { MAX_WRITES, type PoolOptions, runWrites } from '../util/write-pool.ts';
import { ApiError } from './connection.ts';
import { STALL_MS } from './step-pool.ts';
import { isRejection } from './workloads/rejection.ts';

/** For writes whose size is not given. */
export const PARALLEL_WRITES = 32;
/** With the writes that wait for a slow webhook. */
const MAX_PENDING = 500;

/** Give one of these for objects that may be large. */
interface Bounds<T> extends Pick<PoolOptions<T>, 'sizeOf'> {
  maxPending?: number;
}

export interface Rejected<T> {
  item: T;
  error: ApiError;
}

/**
 * Makes independent writes, of which a slow or rejected one holds up no other. Throttling or failing storage ends it early.
 * Returns the API's errors in the order of the items, and throws any other once all writes have ended.
 */
export async function attemptAll<T>(
  items: readonly T[],
  send: (item: T, index: number) => Promise<unknown>,
  { sizeOf, maxPending = sizeOf ? MAX_WRITES : MAX_PENDING }: Bounds<T> = {},
): Promise<Rejected<T>[]> {
  // Responses are dropped at once, since there may be thousands.
  const results = await runWrites(items, async (item, index) => void (await send(item, index)), {
    ...(sizeOf ? { sizeOf } : { concurrency: PARALLEL_WRITES }),
    stall: { ms: STALL_MS, maxPending },
    stopsAt: (error) => !(error instanceof ApiError) || error.code === 429,
  });
  return results.flatMap((result, index) => {
    if (result.status === 'fulfilled') return [];
    if (result.reason instanceof ApiError) return { item: items[index]!, error: result.reason };
    throw result.reason;
  });
}

/** As {@link attemptAll}, and then throws the first error, preferring a rejection. */
export async function writeAll<T>(
  items: readonly T[],
  send: (item: T) => Promise<unknown>,
  bounds: Bounds<T> = { maxPending: MAX_WRITES },
): Promise<void> {
  const errors = (await attemptAll(items, send, bounds)).map(({ error }) => error);
  if (errors.length > 0) throw errors.find(isRejection) ?? errors[0];
}
