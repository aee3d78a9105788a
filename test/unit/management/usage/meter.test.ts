import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { WriteCount } from '../../../../durable-objects/replica/sql/write-count.ts';
import type { UsageTotals } from '../../../../src/protocol/services/activity.ts';
import { telemetryClient } from '../../../../src/protocol/services/telemetry.ts';
import { LEDGER_NAME, ledgerClient } from '../../../../src/protocol/services/usage.ts';
import { MemoryKv, MemoryTelemetry } from './support.ts';

const MINUTE = 60_000;
const DAY = 86_400_000;

let objects: MemoryTelemetry;
beforeEach(() => {
  vi.useFakeTimers({ toFake: ['Date'], now: Date.parse('2026-03-01') });
  objects = new MemoryTelemetry();
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

function report(isolate: string, sequence: number, requests: number): Promise<void> {
  const intervals = [Math.floor(Date.now() / 15_000) * 15];
  const usage = { requests, writes: 0, intervals, replicas: [1, 2, 3], shards: [] };
  return telemetryClient(objects.env, 'a')!.report({ isolate, sequence, increments: [], gauges: [], usage });
}

const totals = async (): Promise<UsageTotals | undefined> =>
  (await ledgerClient(objects.env)!.query({ month: '2026-03' })).entries[0]?.totals;

test('reports of several isolates count once, also across the purge', async () => {
  for (const isolate of ['x', 'y', 'x']) await report(isolate, 1, 10);
  await objects.pass(1_000);
  expect(await totals()).toMatchObject({ requests: 20, activeSeconds: 3 * 15 });
  await report('x', 2, 1);
  for (let attempt = 0; attempt < 2; attempt++) {
    await telemetryClient(objects.env, 'a')!.purge();
    await report('x', 2, 1);
    await report('y', 2, 100);
  }
  expect(await totals()).toMatchObject({ requests: 121 });
  expect([objects.stores.get('a/telemetry')!.rows.size, objects.alarms.size]).toEqual([1, 0]);
});

test('an isolate cannot lower a total', async () => {
  for (const [sequence, requests] of [5, -5, Number.NaN, 1].entries()) await report('x', sequence + 1, requests);
  await objects.pass(1_000);
  expect(await totals()).toMatchObject({ requests: 6 });
});

test('readings follow writes that no isolate reports, and end when the cluster is idle', async () => {
  await report('x', 1, 1);
  for (let minute = 0; minute < 10; minute++) {
    expect(await objects.pass(MINUTE)).toBe(1);
    objects.footprint = { ...objects.footprint!, writes: objects.footprint!.writes + 100 };
  }
  expect(await objects.pass(DAY)).toBe(2);
  expect(await totals()).toMatchObject({ writes: 1_000 });
  expect(objects.alarms.size).toBe(0);
});

test('a large database is read once more after its compaction', async () => {
  objects.footprint = { writes: 1, replicas: 3, storedBytes: 3e9 };
  await report('x', 1, 1);
  await objects.pass(5 * MINUTE);
  objects.footprint = { writes: 1, replicas: 3, storedBytes: 3e7 };
  expect(await objects.pass(DAY)).toBe(1);
  expect((await totals())!.storedByteSeconds).toBeLessThan(3e9 * 17 * 60 + 3e7 * 86_400);
});

test('a busy cluster costs 4 rows and one call of the ledger a minute beside its reports', async () => {
  const rows = (): number => [...objects.stores.values()].reduce((sum, { written }) => sum + written, 0);
  for (let sequence = 1; sequence <= 360; sequence++) {
    await report('x', sequence, 1);
    await objects.pass(10_000);
  }
  expect(rows() - 360).toBeLessThanOrEqual(4 * 60 + 1);
  expect(objects.calls.filter((name) => name === LEDGER_NAME)).toHaveLength(60);
});

test('lost responses of the ledger count nothing twice, and the retries end', async () => {
  vi.spyOn(console, 'error').mockReturnValue();
  objects.afterCall = (name) => {
    if (name === LEDGER_NAME) throw new Error('lost');
  };
  await report('x', 1, 10);
  expect(await objects.pass(DAY)).toBe(9);
  objects.afterCall = undefined;
  expect(await totals()).toMatchObject({ requests: 10 });
});

test("a restore's skipped revisions are no writes, also when the log is applied again or the state is copied", () => {
  const count = new WriteCount(new MemoryKv());
  for (let start = 0; start < 2; start++) {
    count.skipped(10, 1_000);
    count.skipped(1_005, 2_000);
  }
  const copy = new WriteCount(new MemoryKv());
  copy.inherit(count.skips);
  expect([count.at(7), count.at(2_001), copy.at(2_001)]).toEqual([15, 16, 16]);
});
