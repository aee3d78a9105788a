/** The state of a view. Replicas have neighbouring keys, so each summary shares what it can with the one before it. */

import { byKey, positionOf } from '../../protocol/key-order.ts';
import type { Revision, StoredRecord } from '../../protocol/keyspace.ts';
import { shareWith, sizeBeside } from '../../util/structural-sharing.ts';

/** Estimated heap sizes. */
const BYTES = { snapshot: 512, entry: 64 } as const;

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
  all: readonly Entry<T>[] = [];
  size = 0;
  bytes: number = BYTES.snapshot;
  wholeBytes = 0;

  /** A copy with the changes. Only the pointers to the other entries are copied. */
  with(changes: Changes<T>): Summaries<T> {
    if (changes.size === 0) return this;
    const [old, all]: [readonly Entry<T>[], Entry<T>[]] = [this.all, []];
    const next = Object.assign(new Summaries<T>(), this, { all });
    let at = 0;
    const keepUntil = (end: number): void => {
      if (at < end) next.bytes += bytesAfter(old[at], all.at(-1)) - bytesAfter(old[at], old[at - 1]);
      while (at < end) all.push(old[at++]!);
    };
    for (const { key, entry } of Array.from(changes, ([key, entry]) => ({ key, entry })).sort(byKey)) {
      keepUntil(positionOf(old, key));
      if (old[at]?.key === key) next.#count(old[at]!, old[at++ - 1], -1);
      if (entry === undefined) continue;
      next.#count(entry, all.at(-1), 1);
      all.push(entry);
    }
    keepUntil(old.length);
    return next;
  }

  entryAt(key: string): Entry<T> | undefined {
    const entry = this.all[positionOf(this.all, key)];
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

  #count(entry: Entry<T>, previous: Entry<T> | undefined, sign: 1 | -1): void {
    this.bytes += sign * bytesAfter(entry, previous);
    this.wholeBytes += sign * entry.wholeBytes;
    if (entry.summary !== undefined) this.size += sign;
  }
}

export interface Snapshot<T> {
  /** Every change up to this revision is included. */
  revision: Revision;
  summaries: Summaries<T>;
}
