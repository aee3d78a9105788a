/**
 * The index of expiry times. A record has its own row, but the events of one write-back that expire together share a
 * *span*: a range of revisions. Its members are the live versions there that expire in its slot of time, so a change of a
 * member costs no row, and a span is never out of date. Release 0.4.0 ignores spans, and does not expire their members.
 */

import { EVENTS_PREFIX, type Revision } from '../../../src/protocol/storage/keyspace.ts';
import { type Changes, EVERYTHING, type Expiry } from '../../keyspace/storage.ts';
import { bulkInsert, exchangingRows, type Sql } from './sql.ts';

/** Holds the events of one aligned lifetime, with their wait for an entry. They are due at its end. */
const SLOT_MS = 2_000;
/** Fewer events are not worth the span's own insert and delete. */
const MIN_MEMBERS = 8;

const insertRows = bulkInsert('INSERT OR IGNORE INTO expiries (at, key)', 2);
const exchangeRows = exchangingRows('expiries', ['at', 'key'], 2);
const insertSpans = bulkInsert('INSERT OR IGNORE INTO expiry_spans (at, last, first)', 3);
const ROWS = 'SELECT at, key FROM expiries WHERE (at, key) > (?, ?) AND at <= ? ORDER BY at, key LIMIT ?';
const NEXT_SPAN =
  'SELECT at, last, first FROM expiry_spans WHERE (at, last) > (?, ?) AND at <= ? ORDER BY at, last LIMIT 1';
const MEMBERS = `SELECT v.key, v.revision FROM versions v CROSS JOIN live l ON l.key = v.key AND l.revision = v.revision
  WHERE v.revision BETWEEN ? AND ? AND v.expires >= ? AND v.expires < ? ORDER BY v.revision LIMIT ?`;
const NEVER = Number.MAX_SAFE_INTEGER;

type Member = Required<Expiry>;

/** At equal times, rows come before the members of spans. */
export function dueExpiries(sql: Sql, time: number, limit: number, after: Expiry): Expiry[] {
  const rows = sql.exec(ROWS, after.at, after.revision === undefined ? after.key : EVERYTHING.end, time, limit).raw();
  const own = Array.from(rows, ([at, key]): Expiry => ({ at: at as number, key: key as string }));
  const members = dueMembers(sql, own[limit - 1]?.at ?? time, limit, after);
  return [...own, ...members].sort((a, b) => a.at - b.at).slice(0, limit);
}

function dueMembers(sql: Sql, time: number, limit: number, after: Omit<Expiry, 'key'>): Member[] {
  const members: Member[] = [];
  for (let { at, revision = 0 } = after; members.length < limit;) {
    const [span] = sql.exec(NEXT_SPAN, at, revision, time).raw();
    if (span === undefined) break;
    const [end, last, first] = span as [number, Revision, Revision];
    const from = end === at ? Math.max(first, revision + 1) : first;
    for (const [key, own] of sql.exec(MEMBERS, from, last, end - SLOT_MS, end, limit - members.length).raw())
      members.push({ at: end, key: key as string, revision: own as Revision });
    [at, revision] = [end, last];
  }
  return members;
}

/** Call it after the versions and live keys are written. */
export function writeExpiries(sql: Sql, { expiries, live }: Changes, maySpan: boolean): void {
  const latest = [...new Map(expiries.map((expiry) => [`${expiry.at} ${expiry.key}`, expiry])).values()];
  const [removed, added] = [latest.filter(({ present }) => !present), latest.filter(({ present }) => present)];
  const events = maySpan ? added.filter(({ key }) => key.startsWith(EVENTS_PREFIX)) : [];
  const slots = [...Map.groupBy(events, ({ at }) => at - (at % SLOT_MS) + SLOT_MS)];
  const spans = slots.filter(([, members]) => members.length >= MIN_MEMBERS);
  const spanned = new Set(spans.flatMap(([, members]) => members));
  const rowsOf = (some: Expiry[]): [number, string][] => some.map(({ at, key }) => [at, key]);
  insertRows(sql, exchangeRows(sql, rowsOf(removed), rowsOf(added.filter((expiry) => !spanned.has(expiry)))));
  const spanRows = spans.map(([at, members]) => {
    const revisions = members.map(({ key }) => live.get(key)!.revision).sort((a, b) => a - b);
    return [at, revisions.at(-1)!, revisions[0]!];
  });
  insertSpans(sql, spanRows);
  if (removed.length > 0) deleteEmptySpans(sql);
}

/** Only those before the first member. The others follow when their turn comes. */
function deleteEmptySpans(sql: Sql): void {
  const [{ at, revision } = { at: NEVER, revision: 0 }] = dueMembers(sql, NEVER, 1, { at: 0 });
  sql.exec('DELETE FROM expiry_spans WHERE (at, last) < (?, ?)', at, revision);
}
