/** Reads a collection in pages under the isolate's memory budget, so that concurrent large lists cannot exhaust it. */

import type { Keyspace, ListPage, ListRequest, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { sleep } from '../../util/delay.ts';
import { isolateMemory, type MemoryBudget, type Reservation } from '../../util/memory-budget.ts';

export const PAGE_BYTES = 1 << 20;
/** Decoded keys take several times their size. */
export const KEY_PAGE_BYTES = 256 << 10;
/** If no read is faster than this, the replica is far away, and pages grow while memory is spare. */
const FAR_MS = 50;
const FAR_GROWTH = 4;
/** Reserved for the first read. It is small enough to pass the budget's queue, so small lists never wait for large ones. */
const FIRST_READ_BYTES = 128 << 10;
/** A list that has begun can no longer be rejected with 429, so it queues for as long as history is kept by default. */
export const RESUME_WAIT_MS = 300_000;
/** Reading ahead uses the budget up to this share. */
const SPARE_SHARE = 0.5;
/** A running list passes the queue with a larger page up to this share. */
const GROWTH_SHARE = 0.9;
/** Memory of a decoded record besides its value. */
const RECORD_OVERHEAD = 600;

export interface PageOptions {
  /** Releases the memory when the client leaves: the runtime then cancels the request without running `finally`. */
  signal?: AbortSignal | undefined;
  /** False: every page is read at the request's consistency, not at the revision of the first. */
  snapshot?: boolean;
  /** How long the first page may queue for memory. */
  waitMs?: number | undefined;
  budget?: MemoryBudget;
}

/** Estimated memory of a decoded page. */
export const pageMemory = ({ records }: Pick<ListPage, 'records'>): number =>
  records.reduce((sum, { value }) => sum + value.length + RECORD_OVERHEAD, RECORD_OVERHEAD);

/**
 * The pages of a list, at least one. `request.limit` counts over all of them. Throws `MemoryExhaustedError` after
 * queueing in vain. The reservation covers the current page and as much again for what the caller derives from it.
 */
export const pagesOf = (keyspace: Pick<Keyspace, 'list'>, request: ListRequest, options: PageOptions = {}): Pages =>
  new Pages(keyspace, request, options);

/** The records of {@link pagesOf}. */
export async function* recordsOf(...args: Parameters<typeof pagesOf>): AsyncGenerator<StoredRecord, void> {
  for await (const page of pagesOf(...args)) yield* page.records;
}

/** The request for what follows a page; undefined at the end of the list or at its limit. */
export function requestAfter(request: ListRequest, page: ListPage, snapshot = true): ListRequest | undefined {
  const last = page.records.at(-1);
  const limit = request.limit === 0 ? 0 : request.limit - page.records.length;
  if (!page.more || last === undefined || (request.limit !== 0 && limit <= 0)) return undefined;
  const exact = { type: 'exact', revision: page.revision, nearby: true } as const;
  return { ...request, after: last.key, limit, consistency: snapshot ? exact : request.consistency };
}

/** A call to a replica in the same process can complete without the runtime polling its sockets; a timer cannot. */
export const yieldToOthers = (): Promise<void> => sleep(0);

export class Pages implements AsyncIterableIterator<ListPage, undefined> {
  readonly #keyspace: Pick<Keyspace, 'list'>;
  readonly #options: PageOptions;
  readonly #budget: MemoryBudget;
  readonly #pageBytes: number;
  /** Undefined after the last page. */
  #request: ListRequest | undefined;
  #memory: Reservation | undefined;
  #ahead: { page: Promise<ListPage>; memory: Reservation } | undefined;
  #fastestMs = Infinity;
  #closed = false;

  constructor(keyspace: Pick<Keyspace, 'list'>, request: ListRequest, options: PageOptions) {
    this.#keyspace = keyspace;
    this.#request = request;
    this.#options = options;
    this.#budget = options.budget ?? isolateMemory;
    this.#pageBytes = request.maxBytes ?? (request.keysOnly ? KEY_PAGE_BYTES : PAGE_BYTES);
    options.signal?.addEventListener('abort', this.close);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Throws if the pages were closed before their end, so that a part never passes for the whole. */
  async next(): Promise<IteratorResult<ListPage, undefined>> {
    const request = this.#request;
    if (request === undefined) return this.return();
    try {
      this.#requireOpen();
      const page = await (this.#memory === undefined ? this.#first(request) : this.#later(request));
      this.#requireOpen();
      this.#request = requestAfter(request, page, this.#options.snapshot);
      this.#memory?.resize(this.#memoryFor(request, page));
      this.#readAhead();
      return { done: false, value: page };
    } catch (error) {
      this.close();
      throw error;
    }
  }

  async return(): Promise<IteratorReturnResult<undefined>> {
    this.close();
    return { done: true, value: undefined };
  }

  /** As {@link Reservation.stalled}. Reclaiming closes the pages. */
  stalled(reclaim: () => void, graceMs?: number): () => void {
    const drop = () => {
      this.#release();
      reclaim();
    };
    return this.#memory?.stalled(drop, graceMs) ?? (() => undefined);
  }

  readonly close = (): void => {
    this.#options.signal?.removeEventListener('abort', this.close);
    this.#release();
  };

  #release(): void {
    this.#closed = true;
    this.#memory?.release();
    this.#ahead?.memory.release();
    this.#ahead = undefined;
  }

  #requireOpen(): void {
    if (this.#closed) throw new DOMException('the list was cancelled', 'AbortError');
  }

  #memoryFor(request: ListRequest, page: ListPage): number {
    return 2 * Math.max(pageMemory(page), requestAfter(request, page) === undefined ? 0 : this.#pageBytes);
  }

  async #reserve(bytes: number, waitMs = this.#options.waitMs): Promise<void> {
    const { signal } = this.#options;
    this.#memory = await this.#budget.reserve(bytes, { kind: 'page', signal, ...(waitMs && { waitMs }) });
    this.#requireOpen();
  }

  /** The size of a list is unknown until it is read. A page that does not fit is dropped, and read again after queueing. */
  async #first(request: ListRequest): Promise<ListPage> {
    // Without a wait, the read starts together with the caller's other reads.
    this.#memory = this.#budget.tryReserve(FIRST_READ_BYTES, 'page');
    if (this.#memory === undefined) await this.#reserve(FIRST_READ_BYTES);
    const outcome = await this.#read(request).then((page) => this.#admit(request, page));
    if (typeof outcome !== 'number') return outcome;
    await this.#reserve(outcome);
    return this.#read(request);
  }

  /** Returns the page if it fits, otherwise the bytes to queue for. */
  #admit(request: ListRequest, page: ListPage): ListPage | number {
    const bytes = this.#memoryFor(request, page);
    if (bytes <= FIRST_READ_BYTES) return page;
    this.#memory?.release();
    this.#memory = this.#budget.tryReserve(bytes, 'page', this.#options.signal);
    return this.#memory === undefined ? bytes : page;
  }

  /** A page of one large record can exceed the reservation. If it would overrun the budget, it queues like the first. */
  async #later(request: ListRequest): Promise<ListPage> {
    const reading = () => this.#ahead?.page ?? this.#read(request);
    const [outcome] = await Promise.all([reading().then((page) => this.#grow(request, page)), yieldToOthers()]);
    if (typeof outcome !== 'number') return outcome;
    this.#requireOpen();
    this.#memory?.release();
    await this.#reserve(outcome, RESUME_WAIT_MS);
    return this.#read(request);
  }

  #grow(request: ListRequest, page: ListPage): ListPage | number {
    const bytes = this.#memoryFor(request, page);
    const growth = bytes - (this.#memory?.bytes ?? 0) - (this.#ahead?.memory.bytes ?? 0);
    const fits =
      growth <= FIRST_READ_BYTES || this.#budget.usage.reserved + growth <= this.#budget.limit * GROWTH_SHARE;
    if (fits) this.#memory?.resize(bytes);
    this.#ahead?.memory.release();
    this.#ahead = undefined;
    return fits ? page : bytes;
  }

  #readAhead(): void {
    const request = this.#request;
    if (request === undefined) return;
    const spare = this.#budget.limit * SPARE_SHARE - this.#budget.usage.reserved;
    const grown = this.#pageBytes * FAR_GROWTH;
    const grows = request.maxBytes === undefined && this.#fastestMs >= FAR_MS && spare >= 2 * grown;
    const bytes = grows ? grown : this.#pageBytes;
    const memory = spare >= 2 * bytes ? this.#budget.tryReserve(2 * bytes, 'page') : undefined;
    if (memory === undefined) return;
    this.#ahead = { page: this.#read(request, bytes), memory };
    // The error is thrown by `next`, if the caller gets that far.
    this.#ahead.page.catch(() => undefined);
  }

  async #read(request: ListRequest, maxBytes = this.#pageBytes): Promise<ListPage> {
    const started = Date.now();
    const page = await this.#keyspace.list({ ...request, maxBytes });
    this.#fastestMs = Math.min(this.#fastestMs, Date.now() - started);
    return page;
  }
}
