/**
 * A cold isolate's first request to a hibernated cluster, with the directory. Regions are so far apart that the time
 * counts the round trips. `test/unit/durable-objects/replica/cold-start.scenario.ts` has other verbs, and silent regions.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE } from './rig/support/api.ts';
import { type ClusterClient, createCluster, systemOf } from './rig/support/tenants.ts';

const RTT_MS = 800;

let rig: Rig;
let clusters: Record<string, ClusterClient>;

beforeAll(async () => {
  rig = await startRig({ regions: ['wnam', 'enam', 'weur', 'apac'] });
  clusters = {
    team: await createCluster(rig, 'team'),
    other: await createCluster(rig, 'other'),
    default: rig,
    system: systemOf(rig),
  };
  await sleep(5_000);
  await rig.configure({ rtt: RTT_MS });
});
afterAll(() => rig?.stop());

test.each([
  ['team', 'wnam', 1],
  ['team', 'weur', 1],
  ['team', 'apac', 4],
  ['default', 'apac', 3],
  ['system', 'weur', 1],
] as const)('a list in %s from %s takes %i round trips and no election', async (name, region, trips) => {
  await sleep(8_000);
  await rig.redeploy();
  await clusters[name]!.json(`${CORE}/secrets`, { region });
  const endedAt = Date.now();
  const [first] = await rig.trace({ from: /^worker/ });
  const [list] = await rig.trace({ from: /^worker/, operation: /^(near)?list$/ });
  expect(Math.floor((endedAt - first!.at) / RTT_MS)).toBe(trips);
  expect(await rig.replicaStatus(1, list!.to.split('/')[0])).toMatchObject({ role: 'leader', term: 1 });
});

test('an isolate that has served another cluster reads the directory nearby', async () => {
  await rig.redeploy();
  await clusters.other!.json(`${CORE}/secrets`, { region: 'weur' });
  await rig.resetCounts();
  await clusters.team!.json(`${CORE}/secrets`, { region: 'weur' });
  expect(await rig.trace({ from: /^worker/, to: /^system/ })).toMatchObject([{ to: 'system/main/3' }]);
});
