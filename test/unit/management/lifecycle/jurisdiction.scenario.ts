import { beforeEach, expect, test } from 'vitest';
import type { Deployment } from '../../../../src/apiserver/tenants/tenant.ts';
import { cloneRefusal, scheduleRefusal } from '../../../../src/management/jurisdiction.ts';
import { scheduledSnapshots } from '../../../../src/management/snapshots/schedule.ts';
import { bucketOver } from '../snapshots/bucket.ts';
import { CLUSTERS, Management, manifest } from './support.ts';

const HOUR = 3_600_000;
const snapshots = { interval: '1h' };
const files = new Map<string, Buffer>();
let m: Management;
let env: Deployment['env'];

beforeEach(async () => {
  m = await Management.start();
  ({ env } = m.deployment);
  files.clear();
  env.SNAPSHOTS = bucketOver(files);
  m.steps = { snapshots: scheduledSnapshots };
  await m.create('eu', { jurisdiction: 'eu' });
});

/** Nothing is refused locally, as in the releases. */
async function unchecked(change: () => Promise<unknown>): Promise<void> {
  env.GUNWALE_SYSTEM = '{}';
  await change();
  delete env.GUNWALE_SYSTEM;
}

test.each([
  [undefined, undefined, true],
  [undefined, 'eu', true],
  ['eu', 'eu', true],
  ['eu', undefined, false],
  ['eu', 'us', false],
  ['fedramp-high', 'fedramp', false],
] as const)('data may go from %s to %s: %s', (from, to, isAllowed) => {
  const deployment = { env: {}, placement: { jurisdiction: to } } as Deployment;
  const refusals = [
    scheduleRefusal(deployment, from ? { jurisdiction: from } : {}),
    cloneRefusal(deployment, from, to),
  ];
  expect(refusals.map((refusal) => refusal === undefined)).toEqual([isAllowed, isAllowed]);
});

test('a schedule outside the jurisdiction is refused, and the error names the alternatives', async () => {
  const responses = [
    await m.call('POST', CLUSTERS, manifest('new', { jurisdiction: 'eu', snapshots })),
    await m.call('POST', CLUSTERS, manifest('new', { from: 'eu', snapshots })),
    await m.call('PATCH', `${CLUSTERS}/eu`, { spec: { snapshots } }),
  ];
  for (const { status, body } of responses) {
    expect(status).toBe(422);
    expect(body.message).toMatch(/spec\.snapshots.*gunwale snapshot save.*--jurisdiction eu/);
  }
});

test('a stored schedule stops, keeps its files and leaves the cluster manageable', async () => {
  await unchecked(() => m.create('stored', { jurisdiction: 'eu', snapshots, settings: {} }));
  const saved = [...files.keys()];
  expect(saved).toHaveLength(1);
  await m.update('stored', { settings: { eventTTLSeconds: 60 } });
  await m.settle(2 * HOUR);
  expect([...files.keys()]).toEqual(saved);
  expect(await m.condition('stored', 'SnapshotsLimited')).toMatchObject({
    status: 'True',
    reason: 'OutsideJurisdiction',
  });
  expect(await m.condition('stored', 'Reconciled')).toMatchObject({ status: 'True' });
  const { name } = (await m.get('stored')).status.lastSnapshot;
  expect(await (await m.fetch('GET', `${CLUSTERS}/stored/snapshot?scheduled=${name}`)).text()).toContain('"checksum"');
  await m.update('stored', { suspended: true });
  await m.update('stored', { suspended: false, snapshots: null });
  expect(await m.condition('stored', 'SnapshotsLimited')).toMatchObject({ status: 'False' });
  await unchecked(() => m.call('PATCH', `${CLUSTERS}/stored`, { spec: { snapshots } }));
  await m.change('DELETE', `${CLUSTERS}/stored`);
  expect((await m.get('stored')).code).toBe(404);
});

test('a clone cannot leave the jurisdiction, even if an earlier release accepted it', async () => {
  const clone = manifest('moved', { from: 'eu', jurisdiction: 'us' });
  const { status, body } = await m.call('POST', CLUSTERS, clone);
  expect([status, body.message]).toEqual([422, expect.stringContaining('jurisdiction "eu"')]);
  await unchecked(() => m.call('POST', CLUSTERS, clone));
  await m.settle();
  expect(await m.condition('moved', 'Ready')).toMatchObject({
    reason: 'ProvisioningFailed',
    message: expect.stringContaining('jurisdiction "eu"'),
  });
  await m.change('DELETE', `${CLUSTERS}/moved`);
  expect((await m.get('moved')).code).toBe(404);
});
