/** The controllers when alarms are late or lost, and what a cluster costs that cannot settle. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { OBJECT_GIGABYTES, PRICES, SECONDS_PER_MONTH } from '../../src/apiserver/metrics/cost.ts';
import { type Rig, startRig } from './rig/rig.ts';

const NAMESPACES = '/api/v1/namespaces';
const JOBS = '/apis/batch/v1/namespaces/default/jobs';
const LOOPS = '^default$';
const POLL = { timeout: 30_000, interval: 250 };

let rig: Rig;
beforeAll(async () => {
  rig = await startRig({ rtt: 20, settings: { workloadControllers: true } });
  await vi.waitUntil(async () => (await status(`${NAMESPACES}/default/serviceaccounts/default`)) === 200, POLL);
});
afterEach(() => rig.configure({ alarms: [] }));
afterAll(() => rig.stop());

async function status(path: string): Promise<number> {
  const response = await rig.fetch(path);
  await response.arrayBuffer();
  return response.status;
}

async function getsItsAccount(name: string): Promise<void> {
  await rig.json(NAMESPACES, { body: { metadata: { name } } });
  await expect.poll(() => status(`${NAMESPACES}/${name}/serviceaccounts/default`), POLL).toBe(200);
}

async function failsAtItsDeadline(name: string, activeDeadlineSeconds: number, whileWaiting: () => Promise<unknown>) {
  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'c', image: 'i' }] } };
  await rig.json(JOBS, { body: { metadata: { name }, spec: { activeDeadlineSeconds, template } } });
  await whileWaiting();
  expect(JSON.stringify(await rig.json(`${JOBS}/${name}`))).toContain('DeadlineExceeded');
}

test.each([
  ['lost', {}],
  ['late', { lateMs: 3_600_000 }],
])('work is done while every alarm is %s', async (name, fault) => {
  await rig.configure({ alarms: [{ to: '^default', ...fault }] });
  await rig.resetCounts();
  for (let n = 0; n < 3; n++) await getsItsAccount(`${name}-${n}`);
  await failsAtItsDeadline(name, 4, () => sleep(12_000));
  expect((await rig.usage()).maxDepth).toBeLessThanOrEqual(8);
  await rig.restart();
});

test('a distant alarm of the loops that is lost is made up for, while no client calls', async () => {
  await rig.configure({ alarms: [{ to: LOOPS }] });
  await failsAtItsDeadline('distant', 30, async () => {
    await sleep(20_000);
    await rig.resetCounts();
    const writes = () => rig.trace({ from: 'default', operation: 'propose' });
    await expect.poll(writes, { timeout: 200_000, interval: 2_000 }).not.toEqual([]);
    expect(await rig.trace({ kind: 'alarm', to: 'default' })).toEqual([]);
    await sleep(3_000);
  });
}, 300_000);

// test/unit/controllers/independence.scenario.ts counts one retry in 1,000 s.
test('the rare retries of a stuck namespace cost under $0.50 a month', async () => {
  await getsItsAccount('stuck');
  await rig.json(`${NAMESPACES}/stuck/configmaps`, { body: { metadata: { name: 'c', finalizers: ['a.b/c'] } } });
  await rig.json(`${NAMESPACES}/stuck`, { method: 'DELETE' });
  await sleep(55_000);
  await rig.resetCounts();
  await sleep(45_000);
  const [usage, trace] = [await rig.usage(), await rig.trace({})];
  expect(trace.filter(({ kind, to }) => kind === 'alarm' && to === 'default')).toHaveLength(1);
  // The rig does not count the rows of the loops' own state.
  const rows = usage.rowsWritten + 6;
  const microdollars =
    rows * PRICES.rowsWritten.dollars +
    usage.rowsRead * PRICES.rowsRead.dollars +
    (usage.objectRequests + usage.objectMessages / 20) * PRICES.billedRequests.dollars +
    (usage.activeMs / 1000) * OBJECT_GIGABYTES * PRICES.gigabyteSeconds.dollars;
  const dollars = (microdollars / 1e6) * (SECONDS_PER_MONTH / 1_000);
  console.log(`one retry: ${usage.activeMs} ms of duration, ${rows} rows; $${dollars.toFixed(2)} a month`);
  expect(dollars).toBeLessThan(0.5);

  await rig.json(`${NAMESPACES}/stuck/configmaps/c`, { method: 'PUT', body: { metadata: { name: 'c' } } });
  await expect.poll(() => status(`${NAMESPACES}/stuck`), { ...POLL, timeout: 15_000 }).toBe(404);
}, 300_000);
