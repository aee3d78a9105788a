/** The page of a list for a reader that has its earlier state: only what changed since. */

import { byKey, isBefore } from '../../src/protocol/storage/key-order.ts';
import type { Revision, Since } from '../../src/protocol/storage/keyspace.ts';
import { bareRecord, metaOf } from '../../src/protocol/storage/records.ts';
import { passes } from '../../src/protocol/storage/selector-match.ts';
import { type ListQuery, PAGE_BYTES } from './list.ts';
import type { StateMachine } from './state.ts';
import { rangeOf } from './storage.ts';

/** The work is done in one step. Beyond these bounds, an ordinary list is read. */
const MAX_KEYS = 4_096;
const MAX_REJECTED_BYTES = 16 << 20;
/** An ordinary list of one record costs about as much as examining this many changed keys, or this many revisions. */
const KEYS_PER_RECORD = 4;
const REVISIONS_PER_KEY = 8;
/** What an ordinary list costs besides its records, in records. */
const LIST_OVERHEAD = 8;

export interface ChangedPage {
  /** Stored forms, in key order. */
  records: Uint8Array[];
  removed: string[];
  more: boolean;
  bytes: number;
}

type Query = Omit<ListQuery, 'revision' | 'limit'>;

function changedKeys(state: StateMachine, query: Query, after: Revision, maxKeys: number): string[] | undefined {
  const { revision, compacted } = state.scalars;
  if (after === 0 || after < compacted || after > revision || revision - after > maxKeys * REVISIONS_PER_KEY)
    return undefined;
  const unique = new Map<string, { key: string }>();
  for (const change of state.changedKeys(after, rangeOf(query.prefix))) {
    if (query.after === undefined || isBefore(query.after, change.key)) unique.set(change.key, change);
    if (unique.size > maxKeys) return undefined;
  }
  return [...unique.values()].sort(byKey).map(({ key }) => key);
}

/** Undefined if the history is gone, or if an ordinary list is cheaper. */
export function changedPage(state: StateMachine, query: Query, since: Since): ChangedPage | undefined {
  const maxKeys = Math.min(MAX_KEYS, (since.records + LIST_OVERHEAD) * KEYS_PER_RECORD);
  const keys = changedKeys(state, query, since.revision, maxKeys);
  if (keys === undefined) return undefined;
  const maxBytes = Math.min(query.maxBytes ?? PAGE_BYTES, PAGE_BYTES);
  const page: ChangedPage = { records: [], removed: [], more: false, bytes: 0 };
  let rejectedBytes = 0;
  for (const key of keys) {
    const live = since.valuesOf?.some((prefix) => key.startsWith(prefix)) === false ? undefined : state.get(key);
    if (live === undefined || !passes(metaOf(live.record), query)) {
      rejectedBytes += live?.record.length ?? 0;
      if (rejectedBytes > MAX_REJECTED_BYTES) return undefined;
      page.removed.push(key);
      continue;
    }
    // A page of keys ends by the size of the records too, since they are loaded for their metadata.
    if (page.records.length > 0 && page.bytes + live.record.length > maxBytes) return { ...page, more: true };
    page.records.push(query.keysOnly ? bareRecord(key, live.revision) : live.record);
    page.bytes += live.record.length;
  }
  return page;
}
