/** Many clusters through one Worker isolate. EDGE_TENANTS=100 runs it at full size. */

import { afterAll, beforeAll, expect, it } from 'vitest';
import { RELEASES } from '../../src/machinery/api/releases.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { MEMORY_BOUND } from './rig/support/memory.ts';
import { createCluster, deleteCluster, type RigCluster } from './rig/support/tenants.ts';

const COUNT = Number(process.env.EDGE_TENANTS ?? 12);
const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';

let rig: Rig;
const clusters: RigCluster[] = [];

const statusOf = async (pending: Promise<Response>): Promise<number> => {
  const response = await pending;
  await response.arrayBuffer();
  return response.status;
};

async function use(some: RigCluster[]): Promise<void> {
  for (const { json } of some) {
    await json(CONFIG_MAPS, { isolate: 1, body: { metadata: { generateName: 'a-' } } });
    await json(CONFIG_MAPS, { isolate: 1 });
  }
}

beforeAll(async () => {
  rig = await startRig({ regions: ['wnam'], isolates: 2 });
  for (let i = 0; i < COUNT; i++)
    clusters.push(await createCluster(rig, `c${i}`, { replicas: 1, version: RELEASES[i % RELEASES.length] }));
  await rig.redeploy();
}, 900_000);
afterAll(() => rig?.stop());

it('the first request to a cluster makes three billed calls: directory, policy and its own', async () => {
  await clusters[0]!.json(CONFIG_MAPS, { isolate: 1 });
  await rig.resetCounts();
  await clusters[1]!.json(CONFIG_MAPS, { isolate: 1 });
  const kinds = /^(rpc|fetch|upgrade)$/;
  const billed = await rig.trace({ from: 'worker-1', to: `${clusters[1]!.uid}/main/1`, kind: kinds });
  expect(billed.map(({ operation }) => operation)).toEqual(['peeklists', 'list']);
  expect((await rig.trace({ from: 'worker-1', to: /^system\// })).map(({ operation }) => operation)).toEqual([
    'peekget',
  ]);
});

it('100 active clusters of all releases fit in an isolate and keep their policy', async () => {
  const live = async (): Promise<number> => (await rig.liveMemory())['worker-1']!;
  await use(clusters.slice(0, 2));
  for (const { json } of clusters.slice(0, 2)) {
    for (const path of ['/apis', '/openapi/v2', '/openapi/v3/api/v1']) await json(path, { isolate: 1 });
  }
  const before = await live();
  await use(clusters);
  const each = ((await live()) - before) / (COUNT - 2);
  expect(before + 98 * each).toBeLessThan(MEMORY_BOUND);
  await rig.resetCounts();
  await use(clusters);
  expect(await rig.trace({ from: 'worker-1', operation: /^peek(list|get)/ })).toEqual([]);
});

it('unknown names share directory reads and create no object', async () => {
  const [before, started] = [rig.objects(), Date.now()];
  await rig.resetCounts();
  const requests = Array.from({ length: 100 }, (_, i) => rig.fetch(`/clusters/u${i}/api`, { isolate: 1, token: null }));
  expect(new Set(await Promise.all(requests.map(statusOf)))).toEqual(new Set([404]));
  const reads = await rig.trace({ from: 'worker-1', to: /^system\// });
  expect(reads.length).toBeLessThanOrEqual(20 + (Date.now() - started) / 500);
  const created = rig.objects().slice(before.length);
  expect(created.filter(({ className }) => className !== 'Telemetry')).toEqual([]);
});

it('a re-created cluster works at once in an isolate that knew the old one', async () => {
  await deleteCluster(rig, 'c0');
  const successor = await createCluster(rig, 'c0', { replicas: 1 });
  await use([successor]);
  expect(await statusOf(clusters[0]!.fetch(CONFIG_MAPS, { isolate: 1 }))).toBe(401);
});

it('an isolate finds a cluster while system has no quorum', async () => {
  await rig.configure({ faults: [1, 2].map((id) => ({ to: `system/main/${id}`, kind: 'retryable' })) });
  expect(await statusOf(clusters[1]!.fetch(CONFIG_MAPS, { isolate: 0 }))).toBe(200);
  expect(await rig.trace({ from: 'worker-0', to: 'system/main/3', operation: 'peekget' })).not.toEqual([]);
});
