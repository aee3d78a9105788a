import type { Lookup } from '../../durable-objects/keyspace/index-terms.ts';
import type { Answered } from '../../durable-objects/keyspace/outcomes.ts';
import {
  BATCH_ROWS,
  type Changes,
  type Expiry,
  FIRST_SCALARS,
  type KeyBatch,
  type KeyChange,
  type Range,
  type RecordRef,
  type Scalars,
  type Storage,
  type Version,
  type WorkRow,
} from '../../durable-objects/keyspace/storage.ts';
import { compareKeys, inRange, isBefore } from '../../src/protocol/storage/key-order.ts';
import { metaBytesOf } from '../../src/protocol/storage/records.ts';
import { lowerBound } from '../../src/util/lower-bound.ts';

/** The state machine's store in maps. Lookups by label name every key, so that selectors scan. */
export class MapStorage implements Storage {
  #scalars: Scalars = { ...FIRST_SCALARS };
  readonly #live = new Map<string, Version>();
  readonly #versions = new Map<number, Version>();
  readonly #terms = new Map<string, Set<string>>();
  readonly #expiries = new Map<string, Expiry>();
  readonly #work = new Map<number, WorkRow>();
  readonly #answers = new Map<string, Answered>();
  #keys: string[] | undefined;
  #swept = 0;

  scalars(): Scalars {
    return { ...this.#scalars };
  }

  newest(key: string): Version | undefined {
    return this.#live.get(key);
  }

  version(revision: number): Version | undefined {
    return this.#versions.get(revision);
  }

  scan(range: Range): Version[] {
    return this.keys(range);
  }

  keys(range: Range, limit = Number.POSITIVE_INFINITY): Version[] {
    this.#keys ??= [...this.#live.keys()].sort(compareKeys);
    const from = lowerBound(this.#keys, (key) => isBefore(key, range.from));
    const end = lowerBound(this.#keys, (key) => isBefore(key, range.end));
    return this.refsOf(this.#keys.slice(from, Math.min(end, from + limit)));
  }

  count(range: Range, limit: number): { count: number; end: string } {
    const keys = this.keys(range, limit + 1);
    return { count: Math.min(keys.length, limit), end: keys[limit]?.key ?? range.end };
  }

  refs(range: Range): RecordRef[] {
    return this.keys(range, BATCH_ROWS);
  }

  refsOf(keys: readonly string[]): Version[] {
    return keys.flatMap((key) => this.#live.get(key) ?? []);
  }

  describe(revision: number): Pick<RecordRef, 'size' | 'meta'> {
    const { record } = this.#versions.get(revision)!;
    return { size: record.length, meta: metaBytesOf(record) };
  }

  records(refs: readonly RecordRef[]): Uint8Array[] {
    return refs.map(({ revision }) => this.#versions.get(revision)!.record);
  }

  isIndexed(): boolean {
    return true;
  }

  buildIndex(): void {
    throw new Error('MapStorage has no index to build');
  }

  indexReader(): (lookup: Lookup, range: Range) => KeyBatch {
    return ({ index, term }, range) => {
      const all = index === 'terms' ? this.termKeys(term) : this.#live.keys();
      return { keys: [...all].filter((key) => inRange(key, range)).sort(compareKeys), end: range.end };
    };
  }

  termKeys(term: string): Iterable<string> {
    return this.#terms.get(term) ?? [];
  }

  *history(after: number, range: Range, through = Number.POSITIVE_INFINITY): Iterable<Version> {
    for (const version of this.#versions.values()) {
      if (version.revision > through) return;
      if (version.revision > after && version.key >= range.from && version.key < range.end) yield version;
    }
  }

  changes(after: number, through: number, range: Range): KeyChange[] {
    return [...this.history(after, range, through)].map(({ revision, key, previous, deleted }) => ({
      revision,
      key,
      previous,
      deleted,
    }));
  }

  proposalAt(revision: number): string {
    return this.#versions.get(revision)?.proposal ?? '';
  }

  due(time: number, limit: number, after: Expiry = { at: 0, key: '' }): Expiry[] {
    const byTime = (a: Expiry, b: Expiry) => a.at - b.at || compareKeys(a.key, b.key);
    const due = [...this.#expiries.values()].filter((expiry) => expiry.at <= time && byTime(expiry, after) > 0);
    return due.sort(byTime).slice(0, limit);
  }

  work(limit: number, after = 0): WorkRow[] {
    return [...this.#work.values()].filter(({ id }) => id > after).slice(0, limit);
  }

  answers(): Iterable<Answered> {
    return this.#answers.values();
  }

  write(changes: Changes): void {
    if (changes.obsolete.length > 0) this.sweep({ ...this.#scalars, compacted: this.#scalars.revision });
    for (const revision of changes.obsolete) this.#versions.delete(revision);
    this.#scalars = { ...changes.scalars };
    for (const version of changes.versions) {
      const { revision: first, proposal: id, made } = version;
      this.#versions.set(first, version);
      if (made > 0) this.#answers.set(id, { id, answer: { type: 'done', first, made } });
    }
    for (const answered of changes.answers) this.#answers.set(answered.id, answered);
    for (const [key, version] of changes.live) {
      if (version.deleted || !this.#live.has(key)) this.#keys = undefined;
      if (version.deleted) this.#live.delete(key);
      else this.#live.set(key, version);
    }
    for (const [term, keys] of changes.terms) {
      const indexed = this.#terms.get(term) ?? new Set();
      for (const [key, present] of keys) {
        if (present) indexed.add(key);
        else indexed.delete(key);
      }
      this.#terms.set(term, indexed);
    }
    for (const { at, key, present } of changes.expiries) {
      if (present) this.#expiries.set(`${at} ${key}`, { at, key });
      else this.#expiries.delete(`${at} ${key}`);
    }
    for (const row of changes.work) this.#work.set(row.id, row);
    for (const id of changes.done) this.#work.delete(id);
  }

  sweep({ compacted }: Scalars): boolean {
    if (this.#swept >= compacted) return false;
    for (const version of [...this.#versions.values()]) {
      if (version.revision <= this.#swept || version.revision > compacted) continue;
      this.#versions.delete(version.previous);
      if (version.deleted) this.#versions.delete(version.revision);
    }
    this.#swept = compacted;
    return false;
  }
}
