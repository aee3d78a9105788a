/** The stored live records that a list has to examine: all of a range, or those that the indexes name. */

import { isBefore, successor } from '../../src/protocol/storage/key-order.ts';
import type { Selector } from '../../src/protocol/storage/keyspace.ts';
import { type Lookup, lookupsOf } from './index-terms.ts';
import { BATCH_ROWS, type KeyBatch, type Range, type RecordRef, type Storage } from './storage.ts';

export interface Filter {
  selector: Selector | undefined;
  term: string | undefined;
}

/** The candidates from the start of a range up to `end`. */
export interface CandidateBatch {
  refs: RecordRef[];
  end: string;
}

/** Returns a reader for consecutive parts of `whole`. It is valid until the next write. */
export function candidatesOf(
  storage: Storage,
  whole: Range,
  { selector, term }: Filter,
  withMeta: boolean,
): (range: Range) => CandidateBatch {
  const groups = selector === undefined ? [] : lookupsOf(whole.from, selector);
  if (groups.length > 0 && !storage.isIndexed(whole)) groups.length = 0;
  if (term !== undefined) groups.push([{ index: 'terms', term }]);
  if (groups.length === 0) {
    return (range) => {
      const refs = storage.refs(range, withMeta);
      return { refs, end: refs.length < BATCH_ROWS ? range.end : successor(refs.at(-1)!.key) };
    };
  }
  const read = storage.indexReader();
  const cursorFor = (lookup: Lookup) => cursorOf(whole, (from) => read(lookup, { from, end: whole.end }));
  const cursors = groups.map((group) => unionOf(group.map(cursorFor)));
  return (range) => {
    const { keys, end } = intersect(cursors, range);
    return { refs: storage.refsOf(keys), end };
  };
}

/** Returns the first key at or after `from`, or the end of the range. `from` never decreases. */
type Cursor = (from: string) => string;

function cursorOf(range: Range, read: (from: string) => KeyBatch): Cursor {
  let batch: KeyBatch = { keys: [], end: range.from };
  let at = 0;
  return (from) => {
    for (;;) {
      for (; at < batch.keys.length; at++) if (!isBefore(batch.keys[at]!, from)) return batch.keys[at]!;
      if (batch.end === range.end) return range.end;
      batch = read(isBefore(from, batch.end) ? batch.end : from);
      at = 0;
    }
  };
}

function unionOf(cursors: Cursor[]): (from: string, end: string) => string {
  return (from, end) => cursors.map((seek) => seek(from)).reduce((a, b) => (isBefore(b, a) ? b : a), end);
}

/** Every round passes a key of each cursor, so the shortest one bounds the work and no statistics are needed. */
function intersect(cursors: ReturnType<typeof unionOf>[], { from, end }: Range): KeyBatch {
  const keys: string[] = [];
  let next = from;
  for (let round = 0; round < BATCH_ROWS; round++) {
    const key = cursors.map((seek) => seek(next, end)).reduce((a, b) => (isBefore(a, b) ? b : a));
    if (key === end) return { keys, end };
    if (cursors.every((seek) => seek(key, end) === key)) keys.push(key);
    next = successor(key);
  }
  return { keys, end: next };
}
