/** How a run makes writes that may fail without ending it. */

import type { KubeObject } from '../../machinery/api/object.ts';
import { logLimited } from '../../protocol/platform-errors.ts';
import { MAX_WRITES, type PoolOptions, runWrites } from '../../util/write-pool.ts';
import { ApiError, isLostRace, isRejection } from './api-error.ts';
import type { ControllerClient } from './client.ts';
import { type EventText, warn } from './events.ts';
import { STALL_MS } from './step-pool.ts';

/** For writes whose size is not given. */
export const PARALLEL_WRITES = 32;
/** With the writes that wait for a slow webhook. */
const MAX_PENDING = 500;

/** Give one of these for objects that may be large. */
interface Bounds<T> extends Pick<PoolOptions<T>, 'sizeOf' | 'concurrency'> {
  maxPending?: number;
}

export interface Rejected<T> {
  item: T;
  error: ApiError;
}

/** The event for a rejection. A component's name stands for its `FailedSync`. */
type Describe = string | ((cause: string) => EventText);

/** Describes a rejection as its cause after `prefix`. */
export const failing =
  (component: string, reason: string, prefix: string) =>
  (cause: string): EventText => ({ component, reason, message: `${prefix}: ${cause}` });

/** The retry contract: every error has the item retried, unless its namespace is terminating. */
function retryAfter(cluster: ControllerClient, error: ApiError): void {
  if (isLostRace(error) && cluster.onLostRace !== undefined) cluster.onLostRace();
  else if (error.kind !== 'terminating') cluster.fail();
}

/** Has the item retried, and records a Warning event if the error is a rejection. */
export async function reportError(
  cluster: ControllerClient,
  subject: KubeObject,
  describe: Describe,
  error: ApiError,
): Promise<void> {
  retryAfter(cluster, error);
  if (!isRejection(error)) return;
  const { message } = error;
  await warn(
    cluster,
    subject,
    typeof describe === 'string' ? { component: describe, reason: 'FailedSync', message } : describe(message),
  );
}

/** Makes writes that the rest of the run does not depend on. Returns whether they succeeded; see {@link reportError}. */
export async function tryWrite(
  cluster: ControllerClient,
  subject: KubeObject,
  describe: Describe,
  send: () => Promise<unknown>,
): Promise<boolean> {
  try {
    await send();
    return true;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    await reportError(cluster, subject, describe, error);
    return false;
  }
}

/** Catches the error of one write among many, where upstream logs it and records no event. Throttling ends the run. */
export const retryLater =
  (cluster: ControllerClient, what: string) =>
  (error: unknown): false => {
    if (!(error instanceof ApiError) || error.kind === 'throttled') throw error;
    if (isRejection(error)) logLimited('control loop', `${what}: ${error.message}`);
    retryAfter(cluster, error);
    return false;
  };

/**
 * Makes independent writes, of which a slow or rejected one holds up no other. Throttling or failing storage ends it early.
 * Returns the API's errors in the order of the items, and throws any other once all writes have ended.
 */
export async function attemptAll<T>(
  cluster: ControllerClient,
  items: readonly T[],
  send: (item: T, index: number) => Promise<unknown>,
  { sizeOf, concurrency = PARALLEL_WRITES, maxPending = sizeOf ? MAX_WRITES : MAX_PENDING }: Bounds<T> = {},
): Promise<Rejected<T>[]> {
  // Responses are dropped at once, since there may be thousands.
  const results = await runWrites(items, async (item, index) => void (await send(item, index)), {
    ...(sizeOf ? { sizeOf } : { concurrency }),
    stall: { ms: STALL_MS, maxPending },
    limit: () => cluster.connection.run.congestion.limit,
    stopsAt: (error) => !(error instanceof ApiError) || error.kind === 'throttled',
  });
  return results.flatMap((result, index) => {
    if (result.status === 'fulfilled') return [];
    if (result.reason instanceof ApiError) return { item: items[index]!, error: result.reason };
    throw result.reason;
  });
}

/** As {@link attemptAll}, and then throws the first error, preferring a rejection. */
export async function writeAll<T>(
  cluster: ControllerClient,
  items: readonly T[],
  send: (item: T) => Promise<unknown>,
  bounds: Bounds<T> = { maxPending: MAX_WRITES },
): Promise<void> {
  const errors = (await attemptAll(cluster, items, send, bounds)).map(({ error }) => error);
  if (errors.length > 0) throw errors.find(isRejection) ?? errors[0];
}
