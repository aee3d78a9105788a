/** What a request holds of the isolate's memory budget while it works on one object. */
import type { JsonValue } from '../../machinery/api/object.ts';
import { estimateValues, treeSize } from '../../machinery/codec/limits.ts';
import type { GetResult, Keyspace } from '../../protocol/storage/keyspace.ts';
import { isolateMemory, MemoryExhaustedError, type Reservation, type WorkKind } from '../../util/memory-budget.ts';
import type { ClientRequest } from './client-request.ts';
import { endsOnce } from './ends-once.ts';

/** A write holds an object as bytes, text and tree, and again as the stored value, the proposal and the response. */
const COPIES = 6;
/** Heap for each member or item of a decoded tree, with its copies for admission and managed fields. */
const NODE_BYTES = 160;
/** Smaller objects are bounded by the limit on requests in flight. */
const UNCOUNTED_BYTES = 4 << 10;
/** From this size on, the nodes of an object are counted. */
export const LARGE_BYTES = 16 << 10;
/** Leaves room for small requests. One request of this size still runs, without another. */
const MAX_SHARE = 0.8;
/** An estimate that is short by less than this, or by less than half, stands. */
const TOLERATED_BYTES = 256 << 10;
/** A write that waited longer could meet its deadline of 34 s while it runs. Clients retry a 429, but not that 504. */
const QUEUE_MS = 15_000;

interface Held {
  reservation: Reservation;
  release(): void;
  /** Whether it has passed the queue for large objects. It then grows without queueing again, which could deadlock. */
  large: boolean;
}

const held = new WeakMap<ClientRequest, Held>();
const waitedMs = new WeakMap<ClientRequest, number>();

const estimate = (bytes: number, nodes: number): number =>
  Math.min(bytes * COPIES + nodes * NODE_BYTES, isolateMemory.limit * MAX_SHARE);

/** Throws `MemoryExhaustedError` once the request's waits add up to `QUEUE_MS`. */
export async function queueFor(
  request: ClientRequest,
  bytes: number,
  kind: WorkKind = 'request',
): Promise<Reservation> {
  const [waited, startedAt] = [waitedMs.get(request) ?? 0, Date.now()];
  try {
    return await isolateMemory.reserve(bytes, { kind, signal: request.signal, waitMs: QUEUE_MS - waited });
  } finally {
    waitedMs.set(request, waited + Date.now() - startedAt);
  }
}

/** Estimates the memory for processing an object that is not decoded yet. */
function memoryFor({ method }: ClientRequest, encoded: Uint8Array): number {
  if (method === 'GET') return 2 * encoded.length;
  return estimate(encoded.length, encoded.length < LARGE_BYTES ? 0 : estimateValues(encoded));
}

/**
 * Corrects the reservation once the object is decoded or patched, since aliases, copies and defaults can make a small body
 * large. A request that holds the tree must not queue, so this throws `MemoryExhaustedError` if the memory is not free.
 */
export function reserveForTree(request: ClientRequest, tree: JsonValue): void {
  const reserved = held.get(request)?.reservation.bytes ?? 0;
  const covered = 2 * reserved + TOLERATED_BYTES;
  if (covered >= isolateMemory.limit * MAX_SHARE) return;
  const { characters, values } = treeSize(tree);
  const bytes = estimate(characters, values);
  if (bytes <= covered) return;
  if (!isolateMemory.canGrow(reserved, bytes)) throw new MemoryExhaustedError();
  const reservation = isolateMemory.charge(bytes, 'request', request.signal);
  releaseMemory(request);
  hold(request, reservation, true);
}

function hold(request: ClientRequest, reservation: Reservation, large: boolean): void {
  held.set(request, { reservation, large, release: endsOnce(request.signal, reservation.release) });
}

/** To be called when the response is built. */
export function releaseMemory(request: ClientRequest): void {
  held.get(request)?.release();
  held.delete(request);
}

/** Queues until the body can be processed. Throws `MemoryExhaustedError`. */
export async function reserveForBody(request: ClientRequest, body: Uint8Array): Promise<void> {
  if (body.length <= UNCOUNTED_BYTES || growIfLarge(request, body)) return;
  const reservation = await queueFor(request, memoryFor(request, body));
  hold(request, reservation, body.length >= LARGE_BYTES);
}

function growIfLarge(request: ClientRequest, encoded: Uint8Array): boolean {
  const current = held.get(request);
  if (!current?.large) return false;
  current.reservation.resize(Math.max(current.reservation.bytes, memoryFor(request, encoded)));
  return true;
}

/** Returns the result if there is memory to process its largest record, otherwise the bytes to queue for. */
function admit(request: ClientRequest, result: GetResult): GetResult | number {
  let largest: Uint8Array | undefined;
  for (const record of result.records)
    if (record !== undefined && record.value.length >= (largest?.length ?? LARGE_BYTES)) largest = record.value;
  if (largest === undefined || growIfLarge(request, largest)) return result;
  releaseMemory(request);
  const bytes = memoryFor(request, largest);
  const reservation = isolateMemory.tryReserve(bytes, 'request', request.signal);
  if (reservation === undefined) return bytes;
  hold(request, reservation, true);
  return result;
}

/** A small patch may change a large object. A record that does not fit is dropped, and read again after queueing. */
export function reservingReads(request: ClientRequest, keyspace: Keyspace): Keyspace {
  const get: Keyspace['get'] = async (keys, consistency) => {
    const outcome = await keyspace.get(keys, consistency).then((result) => admit(request, result));
    if (typeof outcome !== 'number') return outcome;
    const reservation = await queueFor(request, outcome);
    releaseMemory(request);
    hold(request, reservation, true);
    return keyspace.get(keys, consistency);
  };
  return { ...keyspace, get };
}
