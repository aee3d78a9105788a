/** A node that joined release 0.2.0 with that release's agent, while the server and then the agent are upgraded. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { WebSocket } from 'ws';
import { gunwale, mockServer, register, startAgent, type TestAgent, throughAgent } from '../support/agents.ts';
import { backend, createIngress, startPod, Visitor } from '../support/ingress.ts';
import { RELEASE_0_2_0, releaseFolder } from '../support/release.ts';
import { buildBundle } from './rig/bundle.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE } from './rig/support/api.ts';
import { switchObjects, versionsWith } from './rig/support/rolling.ts';
import { createCluster, type RigCluster, updateCluster } from './rig/support/tenants.ts';

const resources = new AsyncDisposableStack();
let rig: Rig;
let cluster: RigCluster;
let agent: TestAgent;
let url: string;

beforeAll(async () => {
  const versions = await versionsWith(RELEASE_0_2_0);
  const options = { versions, isolates: 2, rtt: 20, ingressDomain: 'ingress.localhost' };
  rig = resources.adopt(await startRig(options), (started) => started.stop());
  cluster = await createCluster(rig, 'shop');
  const { stdout } = await gunwale(rig, 'node', 'token', 'shop');
  const command = [...stdout.trim().split(' ').slice(1), '--node-name', 'one'];
  agent = await startAgent(resources, command, undefined, releaseFolder(RELEASE_0_2_0));
  const kubelet = await mockServer(
    resources,
    { ca: readFileSync(join(agent.dir, 'ca.crt')) },
    (request, response) => response.end(`kubelet ${request.url}`),
    (socket) => socket.on('message', (data) => socket.send(data)),
  );
  await register(cluster, agent, 'one', kubelet.port);
});
afterAll(() => resources.disposeAsync());

/** Logs, a proxied WebSocket and the kubelet's own requests, through both isolates. */
async function expectNodeServed(): Promise<void> {
  for (const isolate of [0, 1]) {
    const log = async (): Promise<string> => (await cluster.fetch(`${CORE}/pods/one/log`, { isolate })).text();
    // The agent connects again after its Tunnel object restarts.
    await expect.poll(log).toBe('kubelet /containerLogs/default/one/main');
    const headers = { authorization: `Bearer ${cluster.token}`, 'x-edge-isolate': String(isolate) };
    const socket = new WebSocket(`${rig.url}/clusters/shop/api/v1/nodes/one/proxy/echo`, { ca: rig.ca, headers });
    await once(socket, 'open');
    socket.send('sent');
    expect(String((await once(socket, 'message'))[0])).toBe('sent');
    socket.close();
    expect((await throughAgent(agent, '/api/v1/nodes/one', { token: agent.token() })).status).toBe(200);
  }
}

test('the released agent serves both versions of the Worker, through both versions of its Tunnel object', async () => {
  await rig.switchVersion('worker-1', 'current');
  await expectNodeServed();
  await switchObjects(rig, /\/tunnel\//, 'current');
  await expectNodeServed();
});

test('after the deploy, it still serves, and an Ingress on its node says that it is too old', async () => {
  await rig.redeploy({ bundle: await buildBundle() });
  await expectNodeServed();
  await updateCluster(rig, 'shop', { settings: { ingress: 'public' } });
  const pod = await startPod(resources, cluster, { name: 'web', node: 'one' });
  [url] = await createIngress(cluster, 'web', { defaultBackend: backend('web') });
  const visit = async (): Promise<string> => {
    await rig.resetCounts();
    return new Visitor(rig.ca).page(url, { headers: { 'x-edge-isolate': '0' } });
  };
  await expect
    .poll(visit)
    .toBe(
      '503 The node "one", which runs this application, cannot be reached: its agent is too old to serve Ingresses.',
    );
  // The agent is connected, so not even the first visitor waits for it.
  expect(await rig.trace({ kind: 'fetch', from: 'worker-0', to: /tunnel/ })).toHaveLength(3);
  expect(pod.requests).toEqual([]);
  await expectNodeServed();
});

test("the current agent serves the Ingress with the released agent's state", async () => {
  await agent.stop();
  agent = await startAgent(resources, ['agent'], agent.dir);
  await expectNodeServed();
  await expect.poll(() => new Visitor(rig.ca).page(url)).toMatch(/^200 \{"pod":"web"/);
});

// The changelog has users update their agents first.
test('the current agent serves the released server', async () => {
  await rig.redeploy({ bundle: await buildBundle(releaseFolder(RELEASE_0_2_0)) });
  await expectNodeServed();
});
