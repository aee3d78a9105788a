import type { Guard } from '../guards.ts';

const BUSY = 'test/unit/durable-objects/replica/busy.guards.test.ts';
const EXPIRIES = 'durable-objects/replica/sql/expiries.ts';
const HEARTBEATS = 'durable-objects/replica/driver/writes/heartbeats.ts';

const SHARED = `${BUSY} > expiry times > of many events share a row, which goes with the last of them`;
const LONGER = `${BUSY} > expiry times > in a span do not end a record that lives longer, or has changed`;
const PAGES = `${BUSY} > expiry times > are read in pages of any size, each once and in order`;
const ONLY_HEARTBEATS = `${BUSY} > an update > waits for a shared entry only if it is a heartbeat`;
const WRITERS = `${BUSY} > an update > does not wait if another heartbeat of its writer just has`;

export const guards: Guard[] = [
  {
    guard: 'events that expire together share a row',
    file: EXPIRIES,
    find: 'members.length >= MIN_MEMBERS',
    replace: 'false',
    test: SHARED,
  },
  {
    guard: 'only events are kept from an earlier release in a span',
    file: EXPIRIES,
    find: 'key.startsWith(EVENTS_PREFIX)',
    replace: 'true',
    test: SHARED,
  },
  {
    guard: 'an empty span is deleted',
    file: EXPIRIES,
    find: 'if (removed.length > 0) deleteEmptySpans(sql);',
    replace: '',
    test: SHARED,
  },
  {
    guard: 'a span with members is kept',
    file: EXPIRIES,
    find: 'WHERE (at, last) < (?, ?)',
    replace: 'WHERE at <= ? AND ? >= 0',
    test: SHARED,
  },
  {
    guard: 'a span does not expire a record that lives longer',
    file: EXPIRIES,
    find: 'end - SLOT_MS, end,',
    replace: 'end - SLOT_MS, NEVER,',
    test: LONGER,
  },
  {
    guard: 'a span does not expire a record without a lifetime',
    file: EXPIRIES,
    find: 'end - SLOT_MS, end,',
    replace: '0, end,',
    test: LONGER,
  },
  {
    guard: 'a span does not expire an event that has changed',
    file: EXPIRIES,
    find: ' AND l.revision = v.revision',
    replace: '',
    test: LONGER,
  },
  {
    guard: 'a span is not due before its members',
    file: EXPIRIES,
    find: 'sql.exec(NEXT_SPAN, at, revision, time)',
    replace: 'sql.exec(NEXT_SPAN, at, revision, time + SLOT_MS)',
    test: `${BUSY} > expiry times > are never due early`,
  },
  {
    guard: 'a page of expiries continues within a span',
    file: EXPIRIES,
    find: 'end === at ? Math.max(first, revision + 1) : first',
    replace: 'first',
    test: PAGES,
  },
  {
    guard: 'a page of expiries does not return from a span to the rows of its time',
    file: EXPIRIES,
    find: 'after.revision === undefined ? after.key : EVERYTHING.end',
    replace: 'after.key',
    test: PAGES,
  },
  {
    guard: 'no alarm is set for a time at which nothing may expire yet',
    file: 'durable-objects/replica/driver/leadership/leader-alarm.ts',
    find: 'housekeeping.expiresAt',
    replace: 'state.nextExpiry',
    test: `${BUSY} > expiry times > wake a sleeping leader only a few times`,
  },
  {
    guard: 'a rollback that would keep events for good is reported',
    file: 'src/management/rollback/releases.ts',
    find: ', noEvents,',
    replace: ',',
    test: 'test/unit/management/rollback.guards.test.ts > each release names what it cannot read or does not honor',
  },
  {
    guard: 'a heartbeat waits for a shared entry',
    file: 'durable-objects/replica/driver/writes/held-writes.ts',
    find: 'now) ? MAX_WAIT_MS : 0',
    replace: 'now) ? 0 : 0',
    test: ONLY_HEARTBEATS,
  },
  {
    guard: 'an update with work for the controllers never waits',
    file: HEARTBEATS,
    find: ' || put.work.length > 0',
    replace: '',
    test: ONLY_HEARTBEATS,
  },
  {
    guard: 'only the updates of pods and nodes wait as heartbeats',
    file: HEARTBEATS,
    find: ' || !PREFIXES.some((one) => put.key.startsWith(one))',
    replace: '',
    test: ONLY_HEARTBEATS,
  },
  {
    guard: "an update that changes an object's size never waits",
    file: HEARTBEATS,
    find: ' || current.record.length !== HEADER + put.body.length',
    replace: '',
    test: ONLY_HEARTBEATS,
  },
  {
    guard: 'an update in a fast loop never waits',
    file: HEARTBEATS,
    find: 'period < MIN_PERIOD_MS',
    replace: 'false',
    test: ONLY_HEARTBEATS,
  },
  {
    guard: 'an update between two heartbeats never waits',
    file: HEARTBEATS,
    find: 'Math.abs(period - earlierPeriod)',
    replace: '(period - earlierPeriod)',
    test: ONLY_HEARTBEATS,
  },
  {
    guard: "a writer's heartbeats do not wait one after the other",
    file: HEARTBEATS,
    find: 'return isFirst;',
    replace: 'return true;',
    test: WRITERS,
  },
  {
    guard: 'a writer is forgotten after its wait',
    file: HEARTBEATS,
    find: 'now - time < WRITER_GAP_MS',
    replace: 'true',
    test: `${BUSY} > an update > waits again in its next period`,
  },
];
