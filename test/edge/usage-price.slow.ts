import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, test } from 'vitest';
import { SECONDS_PER_MONTH } from '../../src/apiserver/metrics/cost.ts';
import type { Overview } from '../../src/apiserver/tenants/overview.ts';
import { USAGE_PATH, type UsageList } from '../../src/apiserver/tenants/usage.ts';
import { startRig } from './rig/rig.ts';
import { named } from './rig/support/api.ts';
import { dollarsOf } from './rig/support/billing.ts';
import { createCluster, deleteCluster, type RigCluster, systemOf } from './rig/support/tenants.ts';

const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
const ROUNDS = 18;
const TOLERANCE = 0.15;

const rig = await startRig({ rtt: 100 });
afterAll(() => rig.stop());

type Load = (cluster: RigCluster, index: number) => Promise<() => Promise<unknown>>;

const node: Load = async (cluster, index) => {
  await cluster.json('/api/v1/nodes', {
    body: named(`n${index}`, { status: { conditions: [{ type: 'Ready', status: 'True' }] } }),
  });
  let lease = await cluster.json<object>(LEASES, { body: named(`n${index}`) });
  return async () => {
    const spec = { renewTime: new Date().toISOString().replace('Z', '000Z') };
    lease = await cluster.json(`${LEASES}/n${index}`, { method: 'PUT', body: { ...lease, spec }, isolate: 0 });
  };
};
const probe: Load = async (cluster) => () => cluster.json('/', { isolate: 0 });

/** Dollars since the cluster's creation, by the rig's counts. */
async function billed({ uid }: RigCluster, requests: number): Promise<number> {
  const objects = Object.entries(await rig.objectUsage()).filter(([name]) => name.includes(uid));
  return dollarsOf(
    objects.map(([, used]) => used),
    requests,
  );
}

async function shown(cluster: RigCluster): Promise<number> {
  const { cost } = await cluster.json<Overview>('/gunwale/overview');
  return (cost!.dollars * cost!.usage.seconds) / SECONDS_PER_MONTH;
}

test.concurrent.for([
  { name: 'three-nodes', load: node, clients: 3, shards: [] },
  { name: 'sharded-nodes', load: node, clients: 20, shards: ['leases'] },
  { name: 'probed', load: probe, clients: 1, shards: [] },
])(
  'the console and the usage price $name within 15% of the rig',
  { timeout: 420_000 },
  async ({ name, load, clients, shards }, { expect }) => {
    const cluster = await createCluster(rig, name, { shards, settings: { workloadControllers: true } });
    const acts = await Promise.all(Array.from({ length: clients }, (_, i) => load(cluster, i)));
    const run = async (rounds: number) => {
      for (let i = 0; i < rounds; i++)
        await Promise.all([sleep(10_000), ...acts.map((act, at) => sleep((at * 9_000) / clients).then(act))]);
    };
    await run(3);
    const before = [await shown(cluster), await billed(cluster, 3 * clients)] as const;
    await run(ROUNDS);
    const after = [await shown(cluster), await billed(cluster, (3 + ROUNDS) * clients)] as const;
    const ratio = (after[0] - before[0]) / (after[1] - before[1]);
    console.log(
      `${name}: $${(((after[1] - before[1]) * SECONDS_PER_MONTH) / ROUNDS / 10).toFixed(2)} a month, of which the console shows ${ratio.toFixed(2)}`,
    );
    expect.soft(Math.abs(ratio - 1)).toBeLessThan(TOLERANCE);
    await deleteCluster(rig, name);
    const priced = async () =>
      (await systemOf(rig).json<UsageList>(USAGE_PATH)).items.find((item) => item.name === name)!;
    await expect
      .poll(async () => (await priced()).requests, { timeout: 90_000, interval: 1_000 })
      .toBeGreaterThan(ROUNDS * clients);
    expect(Math.abs((await priced()).dollars / after[1] - 1)).toBeLessThan(TOLERANCE);
  },
);
