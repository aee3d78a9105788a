import { isBefore, predecessor, successor } from '../../src/protocol/storage/key-order.ts';
import type { Revision, Selector, Since } from '../../src/protocol/storage/keyspace.ts';
import { bareRecord } from '../../src/protocol/storage/records.ts';
import type { PolicyPage } from '../../src/protocol/wire/messages.ts';
import { metaOfRef, sizeOfRef } from './snapshots.ts';
import type { StateMachine } from './state.ts';
import { type Range, type RecordRef, rangeOf } from './storage.ts';

/** The largest page, in bytes of records. */
export const PAGE_BYTES = 4 << 20;

export interface ListQuery {
  prefix: string;
  /** Only keys strictly greater. */
  after: string | undefined;
  /** 0: no limit. */
  limit: number;
  /** Between the compaction point and the present. Undefined: the present state. */
  revision: Revision | undefined;
  selector: Selector | undefined;
  term: string | undefined;
  keysOnly: boolean;
  /** Records up to its revision are read as with `keysOnly`. */
  since?: Since | undefined;
  withTags?: boolean;
  maxBytes?: number | undefined;
  /** The read has a pin, which protects its revision. */
  pin?: number | undefined;
}

export interface Page {
  /** Stored forms. */
  records: Uint8Array[];
  /** The next page starts after this key. */
  lastKey: string | undefined;
  /** A page that ended at the work limit may be empty and still have more. */
  more: boolean;
  remaining: number | undefined;
}

/** One page of a list. It first selects the records in bounded steps, and then loads them. */
export class PageReader {
  readonly revision: Revision;
  readonly #state: StateMachine;
  readonly #query: ListQuery;
  readonly #maxBytes: number;
  /** The keys not yet examined. */
  readonly #range: Range;
  readonly #refs: RecordRef[] = [];
  #bytes = 0;
  #isFull = false;
  #lastKey: string | undefined;
  #remaining: number | undefined;

  constructor(state: StateMachine, query: ListQuery, pageBytes = PAGE_BYTES) {
    this.revision = query.revision ?? state.scalars.revision;
    this.#state = state;
    this.#query = query;
    this.#maxBytes = Math.min(query.maxBytes ?? pageBytes, pageBytes);
    this.#range = rangeOf(query.prefix);
    this.#lastKey = query.after;
    if (query.after !== undefined && !isBefore(query.after, this.#range.from))
      this.#range.from = successor(query.after);
  }

  /** Size of the records selected so far. */
  get bytes(): number {
    return this.#bytes;
  }

  get length(): number {
    return this.#refs.length;
  }

  /** Selects the page and counts what follows it. Between steps it yields, and the state may change. */
  *select(maxSteps = Number.POSITIVE_INFINITY): Generator<void> {
    for (let steps = 1; ; steps++) {
      this.step();
      if (this.#isFull || this.#isAtLimit || !this.#hasMore || steps >= maxSteps) break;
      yield;
    }
    if (!this.#hasMore || !this.#isAtLimit || !this.#selectsAll) return;
    const rest = { from: successor(this.#lastKey!), end: this.#range.end };
    this.#remaining = (yield* this.#state.snapshots.count(this.revision, rest)) || undefined;
    if (this.#remaining === undefined) this.#range.from = rest.end;
  }

  step(): void {
    const range = this.#range;
    if (!this.#hasMore) return;
    const next = this.#selectNext();
    if (next === undefined) this.#isFull = true;
    else if (next !== range.from) {
      if (next !== range.end) this.#lastKey = predecessor(next);
      range.from = next;
    }
    const isPaged = this.#hasMore || this.#query.after !== undefined;
    if (isPaged && this.#query.pin === undefined) this.#state.notePaged(this.revision);
  }

  load(): Page {
    const records = this.#state.snapshots.load(this.#refs);
    const { after, keysOnly, since, prefix } = this.#query;
    const more = this.#hasMore;
    if (this.#isCacheable && !more && !keysOnly && !since?.revision && after === undefined) {
      const entries = () => this.#refs.map(({ key, revision }, i) => ({ key, revision, record: records[i]! }));
      this.#state.ranges.remember(rangeOf(prefix), entries);
    }
    return { records, lastKey: this.#lastKey, more, remaining: this.#remaining };
  }

  #selectNext(): string | undefined {
    const take = (ref: RecordRef) => this.#take(ref);
    const cached = this.#isCacheable ? this.#state.ranges.get(this.#range) : undefined;
    if (cached === undefined) return this.#state.snapshots.select(this.revision, this.#range, this.#query, take);
    return cached.every(take) ? this.#range.end : undefined;
  }

  #take(found: RecordRef): boolean {
    if (this.#isAtLimit) return false;
    const { key, revision, checksum } = found;
    const { keysOnly, since, withTags } = this.#query;
    const isBare = keysOnly || revision <= (since?.revision ?? 0);
    const record = isBare ? bareRecord(key, revision, withTags ? metaOfRef(found).tag : undefined) : found.record;
    const size = record?.length ?? sizeOfRef(found);
    if (this.#refs.length > 0 && this.#bytes + size > this.#maxBytes) return false;
    this.#refs.push({ key, revision, checksum, record });
    this.#bytes += size;
    this.#lastKey = key;
    return true;
  }

  get #hasMore(): boolean {
    return isBefore(this.#range.from, this.#range.end);
  }

  get #isAtLimit(): boolean {
    return this.#query.limit > 0 && this.#refs.length >= this.#query.limit;
  }

  get #selectsAll(): boolean {
    return this.#query.selector === undefined && this.#query.term === undefined;
  }

  get #isCacheable(): boolean {
    return this.#selectsAll && this.revision === this.#state.scalars.revision;
  }
}

/** The page that one step finds, without `remaining`. Only its first record may exceed `pageBytes`. */
export function listPage(state: StateMachine, query: ListQuery, pageBytes = PAGE_BYTES): Page {
  const reader = new PageReader(state, query, pageBytes);
  reader.step();
  return reader.load();
}

/** The policy records that changed after a revision, as they are now; at least one, where any did. */
export function policyPage(state: StateMachine, after: Revision, pageBytes = PAGE_BYTES): PolicyPage {
  const { policy } = state.scalars;
  const changes = state.policyLog.after(after);
  if (changes === undefined) return { revision: policy, more: false, changed: undefined };
  const changed = new Map<string, Uint8Array | undefined>();
  let bytes = 0;
  for (const { key, revision } of changes) {
    const record = state.get(key)?.record;
    if (!changed.has(key)) bytes += record?.length ?? 0;
    changed.set(key, record);
    if (bytes >= pageBytes) return { revision, more: revision < policy, changed };
  }
  return { revision: policy, more: false, changed };
}
