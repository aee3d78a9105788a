/** Reads the records that a namespace's routes are made of, within a limit, and tells later whether they have changed. */
import { createHash } from 'node:crypto';
import { pagesOf } from '../../keyspace/shared/pages.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { estimateValues } from '../../machinery/codec/limits.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import type { Keyspace, ListRequest, Revision, Selector, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { isolateMemory, MemoryExhaustedError, type Reservation } from '../../util/memory-budget.ts';
import { allocate, metered, newMeter, spend, WorkExceeded } from '../../util/work-meter.ts';
import type { Budget } from './budgets.ts';
import { Page, sentenceOf } from './page.ts';
import { MAX_ROUTE_BYTES, TOO_LARGE } from './plan.ts';

/** A read of this size needs no reservation, so that a flood of visitors cannot keep changed rules from taking effect. */
const UNRESERVED_BYTES = 256 << 10;
/** Memory of a record besides its value, and of a decoded value. */
const [RECORD_BYTES, VALUE_BYTES] = [600, 32];
/** A review holds the records, and the table that it makes of them. */
const REVIEW_COPIES = 2;

/** It is kept like routes, so that the previous routes end and the records are not read for each request. */
export class TooLarge extends Page {
  /** As a warning gives it. */
  readonly clause: string;

  constructor(clause = TOO_LARGE) {
    super(503, sentenceOf(clause));
    this.clause = clause;
  }
}

export interface Query extends Pick<ListRequest, 'prefix' | 'selector' | 'keysOnly'> {
  /** Other records are passed over, and count for no limit. */
  keeps?(record: StoredRecord): boolean;
}

/** What a query gave, without the records. */
export interface Listing {
  query: Query;
  revision: Revision;
  /** Equal for the same records. */
  version: string | undefined;
}

/** By the prefix of a query. */
export type Keys = ReadonlyMap<string, readonly string[]>;

export interface ReaderOptions {
  consistency?: ListRequest['consistency'];
  /** For a read on behalf of visitors. */
  budget?: Budget;
  /** Of the API's request that the read is for. */
  signal?: AbortSignal;
  /** An object that is about to be stored, in place of the one that has its key. */
  written?: StoredRecord | undefined;
  /** A query for one of its prefixes need not give other records. */
  only?: Keys | undefined;
}

/** For the key of an object in a namespace. */
export const namespaceIn = (key: string): string => key.split('/').at(-2)!;

/** It can also select other pairs of their namespaces and names. */
export const selectorOf = (keys: readonly string[]): Selector => ({
  labels: [],
  fields: [
    { op: 'in', key: 'metadata.name', values: keys.map((key) => key.slice(key.lastIndexOf('/') + 1)) },
    { op: 'in', key: 'metadata.namespace', values: [...new Set(keys.map(namespaceIn))] },
  ],
});

/** What a record counts against the limit on bytes. */
export const heldBytesOf = ({ value }: StoredRecord): number => Math.max(value.length, RECORD_BYTES);

export function decoded(record: StoredRecord): KubeObject {
  spend(record.value.length);
  allocate(record.value.length + VALUE_BYTES * estimateValues(record.value));
  return decodeStored(record);
}

/** One read of a table. Its records share a limit on bytes, and its computations a meter. */
export class RecordReader {
  readonly listings: Listing[] = [];
  /** The highest that a response has carried. */
  policyRevision: Revision = 0;
  readonly #keyspace: Pick<Keyspace, 'list'>;
  readonly #options: ReaderOptions;
  readonly #meter = newMeter();
  readonly #end = new AbortController();
  #bytes = 0;
  #covered = UNRESERVED_BYTES;
  /** Without a budget. */
  #memory: Reservation | undefined;

  constructor(keyspace: Pick<Keyspace, 'list'>, options: ReaderOptions = {}) {
    [this.#keyspace, this.#options] = [keyspace, options];
  }

  /** Throws {@link TooLarge}, or an error for 429. `all` has the records that were read until then. */
  async list(query: Query, all: StoredRecord[] = []): Promise<StoredRecord[]> {
    const [{ written }, keys] = [this.#options, this.#options.only?.get(query.prefix)];
    const add = (record: StoredRecord): void => {
      this.#hold(query.keysOnly ? record.key.length : heldBytesOf(record));
      // A few records must not keep a whole page in memory.
      all.push(query.keeps ? structuredClone({ ...record, value: new Uint8Array(record.value) }) : record);
    };
    const asked = keys ? { ...query, selector: selectorOf(keys) } : query;
    if (keys?.length !== 0)
      this.listings.push(await this.scan(asked, (record) => record.key === written?.key || add(record)));
    if (written?.key.startsWith(query.prefix) && query.keeps?.(written) !== false) add(written);
    return all;
  }

  /** Holds no record. There is no version if nothing below the prefix has changed since the revision `known`. */
  async scan(given: Query, visit: (record: StoredRecord) => unknown, known?: Revision): Promise<Listing> {
    const { keeps, ...query } = given;
    const { consistency = { type: 'linearizable' }, signal } = this.#options;
    // Only the first page may be left out.
    const list: Keyspace['list'] = (one) => this.#keyspace.list(known && !one.after ? { ...one, known } : one);
    const hash = createHash('sha256');
    let revision = Infinity;
    for await (const page of pagesOf({ list }, { ...query, limit: 0, consistency }, { snapshot: false, signal })) {
      this.policyRevision = Math.max(this.policyRevision, page.policyRevision);
      if (page.unchanged) return { query: given, revision: page.revision, version: undefined };
      revision = Math.min(revision, page.revision);
      for (const record of keeps ? page.records.filter(keeps) : page.records) {
        hash.update(`${record.key} ${record.modRevision},`);
        visit(record);
      }
    }
    return { query: given, revision, version: hash.digest('hex') };
  }

  /** Whether each query still gives the same records. It costs one small response each, unless something near has changed. */
  async isCurrent(listings: readonly Listing[]): Promise<boolean> {
    const check = async (listing: Listing): Promise<boolean> => {
      const { query, revision, version } = listing;
      const now = await this.scan({ ...query, keysOnly: !query.keeps }, () => undefined, revision);
      const isSame = (now.version ?? version) === version;
      if (isSame) listing.revision = now.revision;
      return isSame;
    };
    return (await Promise.all(listings.map(check))).every(Boolean);
  }

  /** Throws {@link TooLarge}. */
  compute<T>(work: () => T): T {
    const { budget } = this.#options;
    try {
      return budget ? budget.compute(this.#meter, work, () => new TooLarge()) : metered(this.#meter, work);
    } catch (error) {
      throw error instanceof WorkExceeded ? new TooLarge() : error;
    }
  }

  /** Forgets the records that were read, which the caller has dropped. */
  restarted(): this {
    this.listings.length = 0;
    this.#bytes = 0;
    return this;
  }

  /** Counts what an earlier part of the same read has used against the limits. */
  continuing(earlier: RecordReader): this {
    [this.#bytes, this.#meter.steps] = [earlier.#bytes, earlier.#meter.steps];
    return this;
  }

  release(): void {
    this.#end.abort();
    this.#memory?.release();
  }

  #hold(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes > MAX_ROUTE_BYTES) throw new TooLarge();
    if (this.#bytes <= this.#covered || this.#end.signal.aborted) return;
    const more = Math.max(this.#bytes - this.#covered, UNRESERVED_BYTES);
    this.#covered += more;
    if (this.#options.budget) this.#options.budget.reserve(more, this.#end.signal);
    else this.#reserve(REVIEW_COPIES * this.#covered);
  }

  /** Any number of writes can be reviewed at once. They hold records already, so they must not queue. */
  #reserve(bytes: number): void {
    this.#memory ??= isolateMemory.tryReserve(bytes, 'request', this.#options.signal);
    if (!this.#memory || !isolateMemory.canGrow(this.#memory.bytes, bytes)) throw new MemoryExhaustedError();
    this.#memory.resize(bytes);
  }
}
