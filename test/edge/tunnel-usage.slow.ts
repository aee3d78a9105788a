/** `gunwale usage` prices a node's tunnels as the rig bills them, and counting lets them hibernate. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { test } from 'vitest';
import { WebSocket } from 'ws';
import { USAGE_PATH, type UsageList } from '../../src/apiserver/tenants/usage.ts';
import { buildCommand, gunwale, mockServer, register, startAgent } from '../support/agents.ts';
import { backend, createIngress, startPod, Visitor } from '../support/ingress.ts';
import { RELEASE_0_4_0 } from '../support/release.ts';
import { type Rig, type RigOptions, startRig } from './rig/rig.ts';
import { CORE } from './rig/support/api.ts';
import { dollarsOf } from './rig/support/billing.ts';
import { switchObjects, versionsWith } from './rig/support/rolling.ts';
import { createCluster, systemOf } from './rig/support/tenants.ts';

const TOLERANCE = 0.15;
/** An isolate's report, and the meter's next reading. */
const METER_MS = 80_000;
const [STREAM_MS, EXEC_MS] = [70_000, 10_000];
const [VISITS, MESSAGES] = [50, 5_000];

buildCommand();

/** A cluster with one node, whose kubelet has an endless log and echoes WebSockets. */
async function startNode(resources: AsyncDisposableStack, options: RigOptions) {
  const rig = await startRig({ rtt: 20, ingressDomain: 'ingress.localhost', ...options });
  resources.defer(() => rig.stop());
  const cluster = await createCluster(rig, 'shop', { settings: { ingress: 'public' } });
  const { stdout } = await gunwale(rig, 'node', 'token', 'shop');
  const agent = await startAgent(resources, [...stdout.trim().split(' ').slice(1), '--node-name', 'one']);
  const kubelet = await mockServer(
    resources,
    { ca: readFileSync(join(agent.dir, 'ca.crt')) },
    (_, response) => response.write('started'),
    (socket) => socket.on('message', (data) => socket.send(data)),
  );
  await register(cluster, agent, 'one', kubelet.port);
  const headers = { authorization: `Bearer ${cluster.token}` };
  const dial = (): WebSocket =>
    new WebSocket(`${rig.url}/clusters/shop/api/v1/nodes/one/proxy/echo`, { ca: rig.ca, headers });
  return { rig, cluster, agent, dial };
}

/** Has `MESSAGES` echoed, and closes the socket after `ms`. */
async function converse(socket: WebSocket, ms: number): Promise<void> {
  await once(socket, 'open');
  let replies = 0;
  const echoed = new Promise((resolve) => socket.on('message', () => ++replies === MESSAGES && resolve(undefined)));
  for (let i = 0; i < MESSAGES; i++) socket.send('x');
  await Promise.all([echoed, sleep(ms)]);
  socket.close();
  await once(socket, 'close');
}

const priced = async (rig: Rig, name = 'shop'): Promise<number> =>
  (await systemOf(rig).json<UsageList>(USAGE_PATH)).items.find((item) => item.name === name)!.dollars;

const tunnelUsage = async (rig: Rig) =>
  Object.entries(await rig.objectUsage()).flatMap(([name, used]) => (name.includes('/tunnel/') ? [used] : []));

test.concurrent.for([false, true])(
  'logs, visits and WebSockets are priced within 15% of the rig (isolated clusters: %s)',
  { timeout: 420_000 },
  async (isolateClusters, { expect }) => {
    await using resources = new AsyncDisposableStack();
    const { rig, cluster, agent, dial } = await startNode(resources, { isolateClusters });
    await startPod(resources, cluster, { name: 'web', node: 'one' });
    const [url] = await createIngress(cluster, 'web', { defaultBackend: backend('web') });
    await createCluster(rig, 'other');
    await sleep(METER_MS);
    const [before, otherBefore] = [await priced(rig), await priced(rig, 'other')];
    await rig.resetCounts();

    const visitor = new Visitor(rig.ca);
    for (let i = 0; i < VISITS; i++) expect((await visitor.visit(url)).status).toBe(200);
    const log = await cluster.fetch(`${CORE}/pods/one/log?follow=true`);
    await converse(visitor.webSocket(url), STREAM_MS);
    await log.body!.cancel();
    await converse(dial(), EXEC_MS);

    await sleep(5_000);
    const busy = await tunnelUsage(rig);
    await sleep(25_000);
    expect(await tunnelUsage(rig), 'heartbeats wake neither tunnel').toEqual(busy);
    expect(busy.map(({ rowsWritten }) => rowsWritten)).toEqual([0, 0]);
    await agent.stop();
    await sleep(METER_MS - 30_000);

    // Only the rig's sum has the WebSockets that the runtime has joined, and it lacks those of a cluster's isolate.
    const [all, objects] = [await rig.usage(), Object.entries(await rig.objectUsage())];
    const unnamed = (count: 'activeMs' | 'objectMessages'): number =>
      objects.reduce((rest, [, used]) => rest - used[count], all[count]);
    const joined = isolateClusters
      ? { activeMs: STREAM_MS + EXEC_MS, objectMessages: 4 * MESSAGES }
      : { activeMs: unnamed('activeMs'), objectMessages: unnamed('objectMessages') };
    const own = objects.flatMap(([name, used]) => (name.startsWith(cluster.uid) ? [used] : []));
    const billed = dollarsOf([...own, joined], VISITS + 3);
    const ratio = ((await priced(rig)) - before) / billed;
    const share = dollarsOf([...(await tunnelUsage(rig)), joined], 0) / billed;
    console.log(`Tunnels are ${share.toFixed(2)} of the bill, of which the usage shows ${ratio.toFixed(2)}.`);
    expect(share).toBeGreaterThan(0.6);
    expect(Math.abs(ratio - 1)).toBeLessThan(TOLERANCE);
    expect((await priced(rig, 'other')) - otherBefore).toBeLessThan(billed / 20);
    expect((await rig.trace({ from: /\/tunnel\//, to: 'usage-ledger' })).length).toBeLessThanOrEqual(8);
  },
);

test.concurrent('a deployment that mixes in 0.4.0 keeps its tunnels, and adds to its accounts', async ({ expect }) => {
  await using resources = new AsyncDisposableStack();
  const { rig, agent, dial } = await startNode(resources, { versions: await versionsWith(RELEASE_0_4_0) });
  const connections = (): number => agent.output().split('The tunnel is up.').length;
  await converse(dial(), 0);
  await sleep(1_000);
  expect(agent.output()).not.toContain('The tunnel is down');

  await switchObjects(rig, /\/tunnel\//, 'current');
  await expect.poll(connections).toBe(2);
  for (let i = 0; i < 2; i++) await converse(dial(), 0);
  const readings = () => rig.trace({ from: /\/tunnel\//, to: 'usage-ledger' });
  await expect.poll(readings).toHaveLength(1);

  await switchObjects(rig, /^usage-ledger$/, 'current');
  await sleep(METER_MS);
  const failures = () => rig.logs.filter(({ message }) => message.includes("tunnel's usage"));
  expect(failures(), 'a failed reading pauses the next for ten minutes').toEqual([]);
  const before = await priced(rig);
  for (let i = 0; i < 2; i++) await converse(dial(), 0);
  const messages = dollarsOf([{ objectMessages: 4 * MESSAGES }], 0);
  await expect.poll(async () => (await readings()).length).toBeGreaterThan(1);
  await expect.poll(async () => (await priced(rig)) - before).toBeGreaterThan(0.99 * messages);
  expect(connections()).toBe(2);
  expect(failures()).toEqual([]);
}, 420_000);
