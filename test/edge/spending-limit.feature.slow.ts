/** At the account's spending limit every call to an object fails. Clients must learn why, and nothing may be lost. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { gunwale } from '../e2e/cli/run.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, named, statusOf } from './rig/support/api.ts';
import { createCluster, type RigCluster } from './rig/support/tenants.ts';

const REMEDY = /spending limit for Durable Objects: the operator must raise it under Billing/;
const MAPS = `${CORE}/configmaps`;
let rig: Rig;
let team: RigCluster;

beforeAll(async () => {
  rig = await startRig({ rtt: 20 });
  team = await createCluster(rig, 'team', { shards: ['events'] });
  await team.json(MAPS, { body: named('kept') });
  await rig.json(MAPS, { body: named('kept') });
});
afterAll(() => rig.stop());

async function expectRemedy(response: Response): Promise<void> {
  expect(await response.text()).toMatch(REMEDY);
  expect([503, 504]).toContain(response.status);
  expect(response.headers.get('warning')).toMatch(REMEDY);
}

test.each(['running', 'new'])('in %s isolates, every kind of request names the limit', async (isolates) => {
  await rig.configure({ atSpendingLimit: true });
  if (isolates === 'new') await rig.redeploy();
  await expectRemedy(await rig.fetch(MAPS, { body: named('refused') }));
  await expectRemedy(await team.fetch(MAPS, { body: named('refused') }));
  if (isolates === 'running') await rig.restart();
  await expectRemedy(await rig.fetch(MAPS));
  await expectRemedy(await team.fetch(`${CORE}/events`));
  await expectRemedy(await rig.fetch(`${MAPS}?watch=true`));
});

test.each(['doctor', 'cluster create other', 'cluster delete team'])(
  'gunwale %s ends with the remedy',
  async (line) => {
    const { code, stdout, stderr } = await gunwale(
      [...line.split(' '), '--kubeconfig', rig.operatorKubeconfig],
      rig.data,
      { GUNWALE_ROOT_KEY: rig.rootKey },
    ).ended;
    expect([code, (stdout + stderr).split(REMEDY).length - 1], stdout + stderr).toEqual([1, 1]);
  },
);

test('when the limit is lifted, the clusters serve their data and run their controllers', async () => {
  await rig.configure({ atSpendingLimit: false });
  const soon = { timeout: 40_000, interval: 500 };
  await expect.poll(() => statusOf(rig, `${MAPS}/kept`), soon).toBe(200);
  await expect.poll(async () => (await team.fetch(`${MAPS}/kept`)).status, soon).toBe(200);
  await team.json('/api/v1/namespaces', { body: named('later') });
  const account = '/api/v1/namespaces/later/serviceaccounts/default';
  await expect.poll(async () => (await team.fetch(account)).status, soon).toBe(200);
});
