import { expect, test } from 'vitest';
import { Ledger } from '../../../../durable-objects/telemetry/ledger.ts';
import type { Billed } from '../../../../src/protocol/services/object-usage.ts';
import type { Reading } from '../../../../src/protocol/services/usage.ts';
import { MemoryKv } from './support.ts';

const DAY = 86_400;

function ledgerOver(kv = new MemoryKv()) {
  const ledger = new Ledger(kv);
  return {
    kv,
    ledger,
    record: (date: string, reading: Partial<Reading>) => ledger.record({ uid: 'a', ...reading }, Date.parse(date)),
    entries: (date: string, month = date.slice(0, 7), owner?: string) =>
      ledger.query({ month, owner }, Date.parse(date)).entries,
  };
}

const owned = (owner: string) => ({ identity: { name: 'shop', owner, createdAt: '' }, isNew: true });
const wrote = (writes: number, storedBytes = 10) => ({ footprint: { writes, replicas: 3, storedBytes } });
const served = (requests: number, writes = 0) => ({ traffic: { requests, writes, activeSeconds: 0 } });

test('a repeated or late reading counts nothing and writes nothing', () => {
  const { kv, record, entries } = ledgerOver();
  record('2026-03-01', { ...owned('ann'), ...wrote(100), ...served(7) });
  const { written } = kv;
  record('2026-03-02', { ...owned('ann'), ...wrote(100), ...served(7) });
  record('2026-03-02', { ...wrote(90), ...served(5) });
  expect(kv.written).toBe(written);
  record('2026-03-03', { ...wrote(101), ...served(8) });
  expect(kv.written).toBe(written + 2);
  expect(entries('2026-03-04')).toMatchObject([{ totals: { requests: 8, writes: 101, replicaWrites: 303 } }]);
});

test('the meters of all generations add up', () => {
  const { record, entries } = ledgerOver();
  for (const [requests, generation] of [[7], [2, 1], [8], [2, 1], [3, 1]])
    record('2026-03-01', { ...owned('ann'), ...served(requests!), generation });
  expect(entries('2026-03-02')).toMatchObject([{ totals: { requests: 11 } }]);
});

test("a tunnel's reading adds to the replicas' counts, also after the deletion", () => {
  const { record, entries } = ledgerOver();
  const footprint = { ...wrote(1).footprint, billed: { 'main/1/0': [5, 1, 2, 0] as Billed } };
  record('2026-03-01', { ...owned('ann'), footprint, deleted: true });
  for (const id of ['x', 'y', 'x']) record('2026-03-01', { tunnel: { id, billed: [0, 60, 10, 0] } });
  expect(entries('2026-03-02')).toMatchObject([{ totals: { rowsWritten: 5, activeSeconds: 121, objectRequests: 22 } }]);
});

test("a tunnel's repeated reading counts once, however many those of another were between", () => {
  const { record, entries } = ledgerOver();
  const ids = ['one x', ...Array.from({ length: 100 }, (_, i) => `two ${i}`), 'one x'];
  for (const id of ids) record('2026-03-01', { ...owned('ann'), tunnel: { id, billed: [0, 0, 1, 0] } });
  expect(entries('2026-03-02')).toMatchObject([{ totals: { objectRequests: 101 } }]);
});

test("a tunnel's reading leaves the model of requests in place, if the replicas count none", () => {
  const { record, entries } = ledgerOver();
  record('2026-03-01', { ...owned('ann'), ...wrote(1) });
  record('2026-03-01', { tunnel: { id: 'one x', billed: [0, 60, 1, 0] } });
  const { activeSeconds, objectRequests } = entries('2026-03-02')[0]!.totals;
  expect([activeSeconds >= 60, objectRequests]).toEqual([true, undefined]);
});

test('a transfer counts once, also before the owner is known, and a copied record is a write of one replica', () => {
  const { record, entries } = ledgerOver();
  for (const id of ['x', 'y', 'x']) record('2026-03-01', { transfer: { id, bytes: 50, records: 3, copiedRecords: 2 } });
  record('2026-03-01', owned('ann'));
  expect(entries('2026-03-02')).toMatchObject([
    { owner: 'ann', totals: { transferredBytes: 100, transferredRecords: 6, writes: 0, replicaWrites: 4 } },
  ]);
});

test("an idle cluster's storage is charged to each month, until its deletion", () => {
  const { record, entries } = ledgerOver();
  record('2026-01-31', { ...owned('ann'), ...wrote(1), snapshotBytes: 2 });
  const stored = (date: string, month: string) => entries(date, month).map(({ totals }) => totals.storedByteSeconds);
  expect(['2026-01', '2026-02', '2026-03'].map((month) => stored('2026-03-03', month))).toEqual(
    [1, 28, 2].map((days) => [10 * days * DAY]),
  );
  record('2026-03-04', wrote(1, 30));
  for (const date of ['2026-03-05', '2026-03-09']) record(date, { ...owned('ann'), deleted: true });
  record('2026-04-01', served(3));
  expect(entries('2026-04-02', '2026-03')).toMatchObject([
    {
      deletedAt: '2026-03-05T00:00:00.000Z',
      totals: { requests: 3, storedByteSeconds: (3 * 10 + 30) * DAY, snapshotByteSeconds: 4 * 2 * DAY },
    },
  ]);
  expect(entries('2026-04-02')).toEqual([]);
});

test('a transfer splits the month between the owners, whose names do not match by prefix', () => {
  const { record, entries } = ledgerOver();
  record('2026-03-01', { ...owned('ann'), ...wrote(5) });
  record('2026-03-02', owned('anna'));
  record('2026-03-03', wrote(7));
  expect(['ann', 'anna'].map((owner) => entries('2026-03-05', '2026-03', owner))).toMatchObject([
    [{ owner: 'ann', totals: { writes: 5, storedByteSeconds: 10 * DAY } }],
    [{ owner: 'anna', totals: { writes: 2, storedByteSeconds: 30 * DAY } }],
  ]);
});

test('a cluster from before the upgrade is charged from then on, also before its owner is known', () => {
  const { record, entries } = ledgerOver();
  record('2026-03-31', { ...wrote(900_000), ...served(4, 2) });
  record('2026-04-01', { ...owned('ann'), isNew: false, ...wrote(900_010) });
  expect(['2026-03', '2026-04'].map((month) => entries('2026-04-02', month))).toMatchObject([
    [{ name: 'shop', owner: 'ann', totals: { requests: 4, writes: 2 } }],
    [{ name: 'shop', owner: 'ann', totals: { requests: 0, writes: 10 } }],
  ]);
});

test('a jump of the write count, up or down, is not charged and stops nothing', () => {
  const { record, entries } = ledgerOver();
  for (const writes of [5, 1e14, 1e14 + 1, 6, 8]) record('2026-03-01', { ...owned('ann'), ...wrote(writes) });
  expect(entries('2026-03-02')).toMatchObject([{ totals: { writes: 8 } }]);
});

test('pages hold every cluster once, and nothing of a deleted one outlasts 13 months', () => {
  const { kv, ledger, record, entries } = ledgerOver();
  for (let i = 0; i < 1_001; i++) record('2026-03-01', { uid: `c${i}`, ...owned('ann'), deleted: true });
  const now = Date.parse('2027-03-31');
  const first = ledger.query({ month: '2026-03' }, now);
  const second = ledger.query({ month: '2026-03', after: first.after }, now);
  expect([first.entries.length, second.entries.length, second.after]).toEqual([1_000, 1, undefined]);
  expect(first.entries).not.toContainEqual(second.entries[0]);
  entries('2027-04-01');
  record('2027-04-01', owned('ann'));
  expect([...kv.rows.keys()].sort()).toEqual(['charged', 'month/2027-04/"ann"a', 'open/a']);
});
