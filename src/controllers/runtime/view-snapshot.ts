/** The state of a view. Replicas have neighbouring keys, so each summary shares what it can with the one before it. */

import { isBefore, positionOf, successor } from '../../protocol/storage/key-order.ts';
import type { Revision, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { lowerBound } from '../../util/lower-bound.ts';
import { shareWith, sizeBeside } from '../../util/structural-sharing.ts';

/** Estimated heap sizes. */
const BYTES = { snapshot: 512, entry: 64 } as const;

/** A change copies one chunk, and the pointers to the others. */
const MAX_CHUNK = 64;

/** A record that passes the view's filter. */
export interface Entry<T> {
  key: string;
  revision: Revision;
  summary: T | undefined;
  /** Its size if it shared nothing. */
  wholeBytes: number;
}

/** By key. Undefined removes the entry. */
export type Changes<T> = Map<string, Entry<T> | undefined>;

/** Undefined stands for an object that is not in the view. */
export interface Difference<T> {
  key: string;
  before: T | undefined;
  after: T | undefined;
}

export function entryOf<T>({ key, modRevision }: StoredRecord, summary: T | undefined, like?: Entry<T>): Entry<T> {
  // Parsed strings may be slices of the whole text, which a copy does not keep alive.
  const copy = typeof summary === 'boolean' || summary === undefined ? summary : structuredClone(summary);
  const wholeBytes = BYTES.entry + key.length + sizeBeside(copy);
  return { key, revision: modRevision, summary: shareWith(copy, like?.summary), wholeBytes };
}

export const bytesAfter = <T>(entry: Entry<T> | undefined, previous: Entry<T> | undefined): number =>
  entry === undefined ? 0 : BYTES.entry + entry.key.length + sizeBeside(entry.summary, previous?.summary);

/** The summaries by key, in key order. Never changed, so a reader can keep it while others refresh or evict the view. */
export class Summaries<T> implements ReadonlyMap<string, T> {
  size = 0;
  /** The number of entries, including those without a summary. */
  records = 0;
  bytes: number = BYTES.snapshot;
  wholeBytes = 0;
  /** None is empty. Later snapshots share those that have not changed. */
  #chunks: Entry<T>[][] = [];

  /** A copy with the changes. */
  with(changes: Changes<T>): Summaries<T> {
    if (changes.size === 0) return this;
    const next = Object.assign(new Summaries<T>(), this);
    next.#chunks = [...this.#chunks];
    const copied = new Set<Entry<T>[]>();
    for (const [key, entry] of changes) next.#set(key, entry, copied);
    return next;
  }

  /** The keys whose summary differs from that in another snapshot. It passes over the chunks that both share. */
  differencesFrom(earlier: Summaries<T>): (Difference<T> & Pick<Entry<T>, 'wholeBytes'>)[] {
    if (earlier === this) return [];
    const ownOf = (one: Summaries<T>, other: Summaries<T>): Entry<T>[] => {
      const shared = new Set(other.#chunks);
      return one.#chunks.filter((chunk) => !shared.has(chunk)).flat();
    };
    const old = new Map(ownOf(earlier, this).map((entry) => [entry.key, entry]));
    const differences = [];
    for (const { key, summary: after, wholeBytes } of ownOf(this, earlier)) {
      const before = old.get(key)?.summary;
      old.delete(key);
      if (before !== after) differences.push({ key, before, after, wholeBytes });
    }
    for (const { key, summary: before, wholeBytes } of old.values())
      if (before !== undefined) differences.push({ key, before, after: undefined, wholeBytes });
    return differences;
  }

  get all(): Entry<T>[] {
    return this.#chunks.flat();
  }

  /** The entries after one key and before another. */
  between(after: string, end: string | undefined): Entry<T>[] {
    const chunks = this.#chunks.slice(this.#chunkOf(after), end === undefined ? undefined : this.#chunkOf(end) + 1);
    const entries = chunks.flat();
    return entries.slice(
      positionOf(entries, successor(after)),
      end === undefined ? undefined : positionOf(entries, end),
    );
  }

  /** The entry at this key, or else the one before it. */
  entryUpTo(key: string): Entry<T> | undefined {
    const chunk = this.#chunks[this.#chunkOf(key)] ?? [];
    return chunk[lowerBound(chunk, (entry) => !isBefore(key, entry.key)) - 1];
  }

  entryAt(key: string): Entry<T> | undefined {
    const entry = this.entryUpTo(key);
    return entry?.key === key ? entry : undefined;
  }

  get(key: string): T | undefined {
    return this.entryAt(key)?.summary;
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  entries(): MapIterator<[string, T]> {
    return this.#present(({ key, summary }) => [key, summary!]);
  }

  keys(): MapIterator<string> {
    return this.#present(({ key }) => key);
  }

  values(): MapIterator<T> {
    return this.#present(({ summary }) => summary!);
  }

  [Symbol.iterator](): MapIterator<[string, T]> {
    return this.entries();
  }

  forEach(visit: (summary: T, key: string, map: ReadonlyMap<string, T>) => void): void {
    for (const [key, summary] of this) visit(summary, key, this);
  }

  #present<U>(select: (entry: Entry<T>) => U): MapIterator<U> {
    return this.all
      .filter(({ summary }) => summary !== undefined)
      .map(select)
      .values();
  }

  /** The index of the chunk that a key belongs in. */
  #chunkOf(key: string): number {
    return Math.max(0, lowerBound(this.#chunks, (chunk) => !isBefore(key, chunk[0]!.key)) - 1);
  }

  /** `copied` has the chunks that no other snapshot shares. */
  #set(key: string, entry: Entry<T> | undefined, copied: Set<Entry<T>[]>): void {
    const [chunks, index] = [this.#chunks, this.#chunkOf(key)];
    const found = chunks[index] ?? [];
    const at = positionOf(found, key);
    const old = found[at]?.key === key ? found[at] : undefined;
    if (old === undefined && entry === undefined) return;
    const previous = found[at - 1] ?? chunks[index - 1]?.at(-1);
    const following = found[old ? at + 1 : at] ?? chunks[index + 1]?.[0];
    this.#count(old, previous, following, -1);
    this.#count(entry, previous, following, 1);
    const chunk = copied.has(found) ? found : [...found];
    chunk.splice(at, old ? 1 : 0, ...(entry ? [entry] : []));
    const parts = chunk.length > MAX_CHUNK ? [chunk.splice(0, MAX_CHUNK / 2), chunk] : chunk.length > 0 ? [chunk] : [];
    for (const part of parts) copied.add(part);
    chunks.splice(index, 1, ...parts);
  }

  /** Counts an entry or a gap between two neighbours. */
  #count(entry: Entry<T> | undefined, previous: Entry<T> | undefined, next: Entry<T> | undefined, sign: 1 | -1): void {
    this.bytes += sign * (bytesAfter(entry, previous) + bytesAfter(next, entry ?? previous));
    if (entry === undefined) return;
    this.records += sign;
    this.wholeBytes += sign * entry.wholeBytes;
    if (entry.summary !== undefined) this.size += sign;
  }
}

export interface Snapshot<T> {
  /** Every change up to this revision is included. */
  revision: Revision;
  summaries: Summaries<T>;
}
