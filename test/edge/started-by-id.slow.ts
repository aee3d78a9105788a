import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, expect, it } from 'vitest';
import { WebSocket } from 'ws';
import { CLUSTERS_PATH } from '../../src/apiserver/tenants/cluster-resource.ts';
import type { JoinToken, NodeCredential, NodeList } from '../../src/apiserver/tenants/nodes.ts';
import { ALL_CLUSTERS } from '../../src/apiserver/tenants/usage.ts';
import { AGENT_PATH, TUNNEL_PROTOCOL } from '../../src/protocol/services/tunnel.ts';
import { LEDGER_NAME } from '../../src/protocol/services/usage.ts';
import { startRig } from './rig/rig.ts';
import { awaitCluster, createCluster, systemOf } from './rig/support/tenants.ts';

const EVENTUALLY = { timeout: 40_000 };

const rig = await startRig();
afterAll(() => rig.stop());
const system = systemOf(rig);

async function expectControllers(namespace: string): Promise<void> {
  await rig.json('/api/v1/namespaces', { body: { metadata: { name: namespace } } });
  const account = `/api/v1/namespaces/${namespace}/serviceaccounts/default`;
  await expect.poll(async () => (await rig.fetch(account)).status, EVENTUALLY).toBe(200);
}

/** One start without the name, and one with it. */
async function expectOneReset(names: string[], use: () => Promise<unknown>): Promise<void> {
  // A peer's call can reset one object while the next is still being started.
  const before: number[] = [];
  for (const name of names) before.push(await rig.startById(name));
  const starts = () => Promise.all(names.map((name) => rig.startsOf(name)));
  await use();
  await expect.poll(starts, EVENTUALLY).toEqual(before.map((count) => count + 1));
}

it('ControlLoops', async () => {
  await expectControllers('first');
  await expectOneReset(['default'], () => expectControllers('second'));
});

it('Replica', () =>
  expectOneReset(
    [1, 2, 3].map((id) => `default/main/${id}`),
    async () => {
      await rig.json('/api/v1/namespaces/first');
      await expectControllers('third');
    },
  ));

it('Telemetry, and the ledger', async () => {
  const cluster = await createCluster(rig, 'counted');
  await (await cluster.fetch('/metrics')).text();
  await expectOneReset([`${cluster.uid}/telemetry`, LEDGER_NAME], async () => {
    expect(await (await cluster.fetch('/metrics')).text()).toContain('apiserver_request_total');
    expect(await (await system.fetch(`${CLUSTERS_PATH}/${ALL_CLUSTERS}/usage`)).text()).toContain('"counted"');
  });
  expect(rig.logs.filter(({ message }) => /metrics scrape|usage ledger/.test(message))).toEqual([]);
});

it('an alarm that reaches such an object still does its work', async () => {
  const { object } = await createCluster(rig, 'expiring');
  const age = Math.ceil((Date.now() - Date.parse(object.metadata.creationTimestamp!)) / 1000);
  const path = `${CLUSTERS_PATH}/expiring`;
  await system.json(path, { method: 'PATCH', body: { spec: { ttl: `${age + 8}s` } } });
  await awaitCluster(rig, 'expiring', ({ status }) => status?.expiresAt !== undefined);
  // A restart within that run would count as a crash, before the alarm is set for the expiry.
  do {
    await rig.resetCounts();
    await sleep(1_000);
  } while ((await rig.trace({ from: 'system' })).length > 0);
  await expectOneReset(['system'], () =>
    expect.poll(async () => (await system.fetch(path)).status, EVENTUALLY).toBe(404),
  );
});

it('Tunnel, which needs no name', async () => {
  const nodes = `${CLUSTERS_PATH}/default/nodes`;
  const join = await system.json<JoinToken>(nodes, { body: {} });
  const { token } = await rig.json<NodeCredential>(`${AGENT_PATH}/join`, { token: join.token, body: { name: 'one' } });
  await system.json(nodes);
  await rig.startById(rig.objects().find(({ className }) => className === 'Tunnel')!.name);
  const options = { ca: rig.ca, headers: { authorization: `Bearer ${token}` } };
  const socket = new WebSocket(`${rig.url}${AGENT_PATH}/tunnel`, [TUNNEL_PROTOCOL], options);
  await once(socket, 'open');
  expect((await system.json<NodeList>(nodes)).items).toMatchObject([{ tunnel: { connected: true } }]);
  socket.terminate();
});
