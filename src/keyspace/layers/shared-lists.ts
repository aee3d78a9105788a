import { type Keyspace, type ListPage, type ListRequest, UnavailableError } from '../../protocol/keyspace.ts';
import { Settlement, settledElsewhere } from '../../util/settled-elsewhere.ts';
import type { Platform } from './key-locking.ts';
import { KnownPages } from './known-pages.ts';

const DEADLINE_MS = 8_000;
/** Bytes of pages and encoded bodies that an isolate caches of a shard's lists, within its memory budget. */
const KNOWN_BYTES = 12 << 20;

/** Of those who share a page of more bytes, so many answer at once: other requests need not wait for all of them. */
const LARGE_BYTES = 64 << 10;
const LARGE_AT_ONCE = 2;

/** One read of a list, for all who asked for it before it began. */
class Reading {
  begun = false;
  /** Resolves when it may begin. */
  readonly turn = new Settlement();
  readonly page = new Settlement<ListPage>();
}

/** Reads of one list: at most one under way, and one that waits for it to end. */
interface Readings {
  next: Reading | undefined;
  underway: boolean;
}

/** What an isolate remembers of a shard's lists, by what is asked for. */
export class ListMemory {
  /** Lists that requests are reading. */
  readonly readings = new Map<string, Readings>();
  readonly known = new KnownPages(KNOWN_BYTES);
}

/**
 * A keyspace in which requests that ask for the same list at the same time read it once. Whoever comes while it is being
 * read shares the next reading, which begins after they came, so that every answer is as fresh as one of its own. Many
 * informers of one resource that start together cost little more than one. What was read last is asked for once more only
 * if it has changed.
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
    const all = this.#memory.readings;
    const readings = all.get(key) ?? { next: undefined, underway: false };
    all.set(key, readings);
    readings.next ??= new Reading();
    const reading = readings.next;
    const overdue = settledElsewhere<never>();
    const stop = this.#platform.timeout(DEADLINE_MS, () => {
      // Whoever was to read it may be gone: who comes from now on begins anew, who came later may yet be answered.
      if (all.get(key) === readings) all.delete(key);
      overdue.reject(new UnavailableError('no replica of the shard could answer in time'));
    });
    const page = Promise.race([reading.page.wait(), overdue.promise]);
    try {
      // Where none is under way it begins here, also if its turn had come: those who waited may all have left.
      if (readings.underway) await Promise.race([reading.turn.wait(), page]);
      if (!reading.begun) this.#begin(request, key, readings, reading);
      return await page;
    } finally {
      stop();
    }
  }

  #begin(request: ListRequest, key: string, readings: Readings, reading: Reading): void {
    reading.begun = true;
    // A later page of a list need not be fresh, so it also serves those who come while it is being read.
    if (request.consistency.type !== 'exact' || !request.consistency.nearby) readings.next = undefined;
    readings.underway = true;
    this.#platform.keep(this.#read(request, key, readings, reading));
  }

  async #read(request: ListRequest, key: string, readings: Readings, reading: Reading): Promise<void> {
    try {
      const page = await this.#page(request, key);
      const large = page.records.reduce((sum, { value }) => sum + value.length, 0) > LARGE_BYTES;
      await reading.page.resolveInBatches(page, large ? LARGE_AT_ONCE : Number.POSITIVE_INFINITY, () => this.#pause());
    } catch (error) {
      reading.page.reject(error);
    }
    readings.underway = false;
    if (readings.next === reading) readings.next = undefined;
    if (readings.next !== undefined) readings.next.turn.resolve();
    else if (this.#memory.readings.get(key) === readings) this.#memory.readings.delete(key);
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
    // Answers name the revision: another one needs others.
    const page =
      last !== undefined && unchanged
        ? {
            ...last,
            revision,
            policyRevision,
            nearby,
            answers: revision === last.revision ? last.answers! : known.responsesFor(key),
          }
        : { ...read, answers: known.responsesFor(key) };
    if (request.consistency.type !== 'exact') known.set(key, page);
    return page;
  }
}
