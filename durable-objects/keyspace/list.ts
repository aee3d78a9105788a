import type { Revision, Selector } from '../../src/protocol/keyspace.ts';
import type { PolicyPage } from '../../src/protocol/messages.ts';
import { bareRecord } from '../../src/protocol/records.ts';
import { matches } from '../../src/protocol/selector-match.ts';
import type { StateMachine } from './state.ts';
import { type LiveKey, type Range, rangeOf, type Version } from './storage.ts';

/** Bytes of records after which a page ends. */
export const PAGE_BYTES = 4 << 20;

export interface ListQuery {
  prefix: string;
  /** Only keys strictly greater. */
  after: string | undefined;
  /** 0: no limit. */
  limit: number;
  /** Undefined: the present state. */
  revision: Revision | undefined;
  selector: Selector | undefined;
  term: string | undefined;
  keysOnly: boolean;
  maxBytes?: number | undefined;
}

export interface Page {
  /** Stored forms. */
  records: Uint8Array[];
  lastKey: string | undefined;
  more: boolean;
  remaining: number | undefined;
}

/**
 * One page of the records that a query selects, in key order. `query.revision` must lie between the compaction point and
 * the present revision. `pageBytes` bounds the page, which holds at least one record when any matches.
 */
export function listPage(state: StateMachine, query: ListQuery, pageBytes = PAGE_BYTES): Page {
  const range = rangeOf(query.prefix);
  if (query.after !== undefined && query.after >= range.from) range.from = `${query.after}\0`;
  const now = query.revision === undefined || query.revision >= state.scalars.revision;
  const page: Page = { records: [], lastKey: undefined, more: false, remaining: undefined };
  const maxBytes = Math.min(query.maxBytes ?? pageBytes, pageBytes);
  let bytes = 0;
  const found: Iterable<LiveKey & Partial<Version>> =
    now && onlyKeys(query) ? state.keys(range) : selected(state, query, range, now);
  for (const { key, revision, record: stored } of found) {
    if ((query.limit > 0 && page.records.length >= query.limit) || (bytes >= maxBytes && page.records.length > 0)) {
      page.more = true;
      break;
    }
    const record = query.keysOnly || stored === undefined ? bareRecord(key, revision) : stored;
    bytes += record.length;
    page.records.push(record);
    page.lastKey = key;
  }
  if (page.more && query.selector === undefined && query.term === undefined) {
    range.from = `${page.lastKey}\0`;
    page.remaining = now ? state.count(range) : size(state.scanAt(query.revision!, range));
  }
  return page;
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

/** Whether no record needs to be read. */
const onlyKeys = ({ keysOnly, selector, term }: ListQuery) => keysOnly && selector === undefined && term === undefined;

function* selected(state: StateMachine, query: ListQuery, range: Range, now: boolean): Iterable<Version> {
  const { revision, term, selector } = query;
  const versions = now ? state.scan(range, term) : state.scanAt(revision!, range, term);
  for (const version of versions) if (matches(version.record, selector)) yield version;
}

function size(versions: Iterable<Version>): number {
  let count = 0;
  for (const _ of versions) count++;
  return count;
}
