import { type Keyspace, type ListPage, type ListRequest, UnavailableError } from '../../protocol/storage/keyspace.ts';
import { Settlement, settledElsewhere } from '../../util/settled-elsewhere.ts';
import type { Platform } from './key-locking.ts';
import { KnownPages } from './known-pages.ts';

const DEADLINE_MS = 8_000;
/** Bytes of pages and encoded bodies that an isolate caches of a shard's lists, within its memory budget. */
const KNOWN_BYTES = 12 << 20;

/** A page above this size is handed to only this many requests at a time, so that other requests can run in between. */
const LARGE_BYTES = 64 << 10;
const LARGE_AT_ONCE = 2;

/** One read of a list, shared by the requests that arrived before it began. */
class SharedRead {
  begun = false;
  /** Resolves when it may begin. */
  readonly ready = new Settlement();
  readonly page = new Settlement<ListPage>();
}

/** The reads of one list: at most one in flight, and one queued. */
interface ReadQueue {
  next: SharedRead | undefined;
  underway: boolean;
}

/** An isolate's state of a shard's lists, by request. */
export class ListMemory {
  /** Lists that requests are reading. */
  readonly reads = new Map<string, ReadQueue>();
  readonly known = new KnownPages(KNOWN_BYTES);
}

/**
 * Lets concurrent identical lists share one read. A request that arrives during a read waits for the next, because the
 * running one may miss a write that was acknowledged before the request arrived. So each response is as fresh as an
 * unshared one. A cached page is transferred again only if it has changed.
 */
export class SharedLists implements Pick<Keyspace, 'list'> {
  readonly #inner: Pick<Keyspace, 'list'>;
  readonly #memory: ListMemory;
  readonly #platform: Platform;

  constructor(inner: Pick<Keyspace, 'list'>, memory: ListMemory, platform: Platform) {
    this.#inner = inner;
    this.#memory = memory;
    this.#platform = platform;
  }

  /** As {@link Keyspace.list}; the page may be another request's too. */
  async list(request: ListRequest): Promise<ListPage> {
    // Such a reader keeps the records itself, and does not repeat its request.
    if (request.since !== undefined) return this.#inner.list(request);
    const key = JSON.stringify(request);
    const all = this.#memory.reads;
    const queue = all.get(key) ?? { next: undefined, underway: false };
    all.set(key, queue);
    queue.next ??= new SharedRead();
    const read = queue.next;
    const overdue = settledElsewhere<never>();
    const stop = this.#platform.timeout(DEADLINE_MS, () => {
      // The reading request may be cancelled. New requests get a new queue, and waiting ones keep their deadlines.
      if (all.get(key) === queue) all.delete(key);
      overdue.reject(new UnavailableError('no replica of the shard could answer in time'));
    });
    const page = Promise.race([read.page.wait(), overdue.promise]);
    try {
      // With no read in flight this request starts it, since those that were woken for it may all have left.
      if (queue.underway) await Promise.race([read.ready.wait(), page]);
      if (!read.begun) this.#begin(request, key, queue, read);
      return await page;
    } finally {
      stop();
    }
  }

  #begin(request: ListRequest, key: string, queue: ReadQueue, read: SharedRead): void {
    read.begun = true;
    // A later page of a list need not be fresh, so it also serves requests that arrive while it is being read.
    if (request.consistency.type !== 'exact' || !request.consistency.nearby) queue.next = undefined;
    queue.underway = true;
    this.#platform.keep(this.#read(request, key, queue, read));
  }

  async #read(request: ListRequest, key: string, queue: ReadQueue, read: SharedRead): Promise<void> {
    try {
      const page = await this.#page(request, key);
      const large = page.records.reduce((sum, { value }) => sum + value.length, 0) > LARGE_BYTES;
      await read.page.resolveInBatches(page, large ? LARGE_AT_ONCE : Number.POSITIVE_INFINITY, () => this.#pause());
    } catch (error) {
      read.page.reject(error);
    }
    queue.underway = false;
    if (queue.next === read) queue.next = undefined;
    if (queue.next !== undefined) queue.next.ready.resolve();
    else if (this.#memory.reads.get(key) === queue) this.#memory.reads.delete(key);
  }

  /** Lets other requests of the isolate go on. */
  #pause(): Promise<void> {
    return new Promise((resolve) => void this.#platform.timeout(0, resolve));
  }

  /** Reads a page, or learns that it is the one that was read last. */
  async #page(request: ListRequest, key: string): Promise<ListPage> {
    const { known } = this.#memory;
    const last = request.consistency.type === 'exact' ? undefined : known.get(key);
    const { unchanged, ...read } = await this.#inner.list(last ? { ...request, known: last.revision } : request);
    const { revision, policyRevision, nearby } = read;
    // Encoded responses contain the revision, so a new revision invalidates them.
    const page =
      last !== undefined && unchanged
        ? {
            ...last,
            revision,
            policyRevision,
            nearby,
            responses: revision === last.revision ? last.responses! : known.responsesFor(key),
          }
        : { ...read, responses: known.responsesFor(key) };
    if (request.consistency.type !== 'exact') known.set(key, page);
    return page;
  }
}
