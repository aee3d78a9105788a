/** The scenarios of the suite `devices`, without the reference: every allocation must satisfy the independent checker. */
import { expect, test } from 'vitest';
import type { Tree } from '../../../e2e/api.ts';
import { faultsOf } from '../../../upstream/devices/checker.ts';
import { scenarioOf } from '../../../upstream/devices/scenario.ts';
import { claimsOf, createSite, createStep, podsOf } from '../../../upstream/devices/site.ts';
import { rest } from './device-support.ts';
import { items, workloadCluster } from './support.ts';

async function run(seed: number) {
  const hasRules = seed % 2 === 0;
  const settings = { nodeMonitorGracePeriodSeconds: 100_000, kubernetesVersion: hasRules ? '1.37' : '1.36' };
  const [cluster, scenario] = [await workloadCluster(settings), scenarioOf(seed, hasRules)];
  await createSite(cluster.api, scenario);
  // All pods are planned in one run, against allocations that are not stored yet.
  for (const step of scenario.steps) await createStep(cluster.api, scenario.name, step);
  await rest(cluster);
  return {
    scenario,
    claims: await items(cluster, claimsOf(scenario.name)),
    pods: await items(cluster, podsOf(scenario.name)),
  };
}

test.each(Array.from({ length: 24 }, (_, i) => i + 1))('seed %i', async (seed) => {
  const { scenario, claims, pods } = await run(seed);
  expect(pods.filter(({ status }) => status.conditions === undefined)).toEqual([]);
  expect(faultsOf(scenario, claims, pods)).toEqual([]);
});

test.each<[string, (claim: Tree, others: Tree[]) => unknown]>([
  ['is allocated twice', (claim, others) => others.push(structuredClone(claim))],
  ['is not usable', ({ status }) => Object.assign(status.allocation.devices.results[0], { device: 'unknown' })],
  ['is not reserved', ({ status }) => delete status.reservedFor],
  ['out of reach of a node', ({ status }) => delete status.allocation.nodeSelector],
  ['has no result', ({ status }) => status.allocation.devices.results.splice(0)],
])('the checker finds a device that %s', async (fault, spoil) => {
  const { scenario, claims, pods } = await run(3);
  spoil(
    claims.find(({ status }) =>
      status.allocation?.devices.results.every((one: Tree) => !one.adminAccess && !one.pool.includes('network')),
    ),
    claims,
  );
  expect(faultsOf(scenario, claims, pods).join()).toContain(fault);
});
