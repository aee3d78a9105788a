/** Bounds the responses to point reads that are on their way to an isolate, whose sizes it cannot know in advance. */
import { type Consistency, type GetResult, TooLargeError } from '../../protocol/storage/keyspace.ts';
import { isolateMemory } from '../../util/memory-budget.ts';

/** This many reads at a time accept any size, so that a large object usually takes one round trip. */
const UNBOUNDED_READS = 3;
const MAX_BYTES = 64 << 10;
/** The frame and the decoded records. */
const COPIES = 2;
/** A cancelled request never frees its slot. */
const SLOT_MS = 30_000;

const slotsTakenUntil: number[] = Array(UNBOUNDED_READS).fill(0);

/** The records exceed the `maxBytes` of the read. */
export class ResponseTooLargeError extends TooLargeError {
  readonly bytes: number;

  constructor(bytes: number) {
    super(`the response has ${bytes} bytes`);
    this.bytes = bytes;
  }
}

/** Beyond the unbounded reads, a large result is rejected with its size and read again once memory is reserved. */
export async function boundedGet(
  consistency: Consistency,
  read: (consistency: Consistency, maxBytes?: number) => Promise<GetResult>,
): Promise<GetResult> {
  const now = Date.now();
  const slot = slotsTakenUntil.findIndex((until) => until <= now);
  if (slot >= 0) slotsTakenUntil[slot] = now + SLOT_MS;
  try {
    return await read(consistency, slot >= 0 ? undefined : MAX_BYTES);
  } catch (error) {
    if (!(error instanceof ResponseTooLargeError)) throw error;
    const { release } = await isolateMemory.reserve(COPIES * error.bytes, { kind: 'read' });
    // The first read already holds the lock on the key.
    return await read(consistency.type === 'lock' ? { type: 'leader' } : consistency).finally(release);
  } finally {
    if (slot >= 0) slotsTakenUntil[slot] = 0;
  }
}
