import { logPlatformError } from '../../src/protocol/platform-errors.ts';
import { backoff } from '../../src/util/delay.ts';
import type { Documents } from './documents.ts';

const MAX_QUEUE_BYTES = 256 << 20;
const MAX_REQUEST_BYTES = 4 << 20;
const MAX_AGE_MS = 24 * 3_600_000;
/** Bounds how long a batch that the webhook always rejects blocks the queue: about an hour. */
const MAX_ATTEMPTS = 20;
const FIRST_BACKOFF_MS = 1_000;
const MAX_BACKOFF_MS = 300_000;

export interface AuditTarget {
  /** Events per request. */
  maxSize: number;
  send(events: readonly string[]): Promise<void>;
}

/** Batches `head` to `tail - 1` are queued; `attempts` deliveries of the first have failed. */
interface Cursor {
  head: number;
  tail: number;
  bytes: number;
  attempts: number;
}

interface Batch {
  at: number;
  bytes: number;
  events: string[];
}

/** Durable FIFO queue of audit events that an isolate could not deliver. */
export class AuditQueue {
  readonly #documents: Documents;
  readonly #lost: (plugin: 'webhook' | 'buffered', count: number) => void;

  constructor(documents: Documents, lost: (plugin: 'webhook' | 'buffered', count: number) => void) {
    this.#documents = documents;
    this.#lost = lost;
  }

  /** Milliseconds until the next delivery; undefined if the queue is empty. */
  get delay(): number | undefined {
    const { head, tail, attempts } = this.#cursor();
    if (head === tail) return undefined;
    return attempts === 0 ? 0 : backoff(FIRST_BACKOFF_MS, attempts - 1, MAX_BACKOFF_MS);
  }

  push(events: string[], now: number): void {
    const cursor = this.#cursor();
    const bytes = events.reduce((sum, event) => sum + event.length, 0);
    if (cursor.bytes + bytes > MAX_QUEUE_BYTES) {
      this.#lost('buffered', events.length);
      return;
    }
    this.#documents.put(`audit-${cursor.tail}`, { at: now, bytes, events } satisfies Batch);
    this.#documents.put('audit', { ...cursor, tail: cursor.tail + 1, bytes: cursor.bytes + bytes });
  }

  /** Sends the oldest batches in one request. Calls must not overlap. */
  async deliver(connect: () => Promise<AuditTarget>, now: number): Promise<void> {
    const [first] = this.#oldest(0);
    if (first === undefined) return;
    try {
      const target = await connect();
      const batches = this.#oldest(target.maxSize);
      await target.send(batches.flatMap(({ events }) => events));
      this.#remove(batches);
    } catch (error) {
      logPlatformError('delivery of queued audit events', error);
      this.#failed(first, now);
    }
  }

  #failed(first: Batch, now: number): void {
    const cursor = this.#cursor();
    if (++cursor.attempts < MAX_ATTEMPTS && now - first.at < MAX_AGE_MS) this.#documents.put('audit', cursor);
    else {
      this.#remove([first]);
      this.#lost('webhook', first.events.length);
    }
  }

  /** The first batch, and as many more as fit. After a failure it goes alone, in case another one is the cause. */
  #oldest(maxSize: number): Batch[] {
    const { head, tail, attempts } = this.#cursor();
    const batches: Batch[] = [];
    let [size, bytes] = [0, 0];
    for (let id = head; id < tail; id++) {
      const batch = this.#documents.get<Batch>(`audit-${id}`)!;
      size += batch.events.length;
      bytes += batch.bytes;
      if (id > head && (attempts > 0 || size > maxSize || bytes > MAX_REQUEST_BYTES)) break;
      batches.push(batch);
    }
    return batches;
  }

  #remove(batches: Batch[]): void {
    const cursor = this.#cursor();
    for (const { bytes } of batches) {
      this.#documents.delete(`audit-${cursor.head++}`);
      cursor.bytes -= bytes;
    }
    this.#documents.put('audit', { ...cursor, attempts: 0 });
  }

  #cursor(): Cursor {
    return this.#documents.get<Cursor>('audit') ?? { head: 0, tail: 0, bytes: 0, attempts: 0 };
  }
}
