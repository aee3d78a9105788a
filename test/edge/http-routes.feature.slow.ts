/** HTTPRoutes in the bundle that is deployed. */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { JsonObject } from '../../src/machinery/api/object.ts';
import { buildCommand, gunwale, startAgent } from '../support/agents.ts';
import { httpRoute } from '../support/bare-routes.ts';
import { startPod, Visitor } from '../support/ingress.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { createCluster, type RigCluster } from './rig/support/tenants.ts';

const resources = new AsyncDisposableStack();
let rig: Rig;
let visitor: Visitor;
let team: RigCluster;
let pod: Awaited<ReturnType<typeof startPod>>;

beforeAll(async () => {
  buildCommand();
  rig = resources.adopt(await startRig({ rtt: 100, ingressDomain: 'ingress.localhost' }), (started) => started.stop());
  visitor = new Visitor(rig.ca);
  team = await createCluster(rig, 'team', { settings: { ingress: 'private', gatewayApi: true } });
  const { stdout } = await gunwale(rig, 'node', 'token', team.name);
  await startAgent(resources, [...stdout.trim().split(' ').slice(1), '--node-name', 'one']);
  pod = await startPod(resources, team, { name: 'web', node: 'one', handlers: { '/stall': () => undefined } });
});
afterAll(() => resources.disposeAsync());

/** Returns the URL in its status, and the cookie of a link. */
async function serve(name: string, rule: JsonObject = {}) {
  const [path, body] = httpRoute(name, { backendRefs: [{ name: 'web', port: 80 }], ...rule });
  await team.json(path, { body });
  const inStatus = async () => /Served at ([^" ]+)/.exec(JSON.stringify(await team.json(`${path}/${name}`)))?.[1];
  const url = await vi.waitUntil(inStatus, 30_000);
  const { stdout } = await gunwale(rig, 'cluster', 'link', team.name, `httproute/${name}`, '--header');
  return { url, headers: { cookie: stdout.trim().replace('Cookie: ', '') } };
}

test('a link opens a route, whose filters and timeout apply to requests and WebSockets', async () => {
  const set = [{ name: 'X-Team', value: 'blue' }];
  const filters = [
    { type: 'RequestHeaderModifier', requestHeaderModifier: { set } },
    { type: 'ResponseHeaderModifier', responseHeaderModifier: { set } },
  ] as JsonObject[];
  const { url, headers } = await serve('filtered', { filters, timeouts: { request: '3s' } });
  expect((await visitor.visit(url)).status).toBe(403);
  const response = await visitor.visit(url, { headers });
  expect([response.headers['x-team'], response.json().headers['x-team']]).toEqual(['blue', 'blue']);
  const socket = visitor.webSocket(url, [], headers);
  await once(socket, 'open');
  expect(pod.requests.at(-1)!.headers['x-team']).toBe('blue');
  expect(await visitor.page(`${url}stall`, { headers })).toMatch(/^504 .*timeout of 3000 ms/);
  await vi.waitUntil(() => pod.requests.at(-1)!.socket.destroyed, 10_000);
  socket.send('still open');
  expect(String((await once(socket, 'message'))[0])).toBe('still open');
  socket.close();
});

test('a request after a pause waits for two passive reads, as that for an Ingress does', async () => {
  const { url, headers: link } = await serve('quiet');
  const headers = { ...link, 'x-edge-isolate': '0' };
  for (let round = 0; round < 2; round++) {
    expect((await visitor.visit(url, { headers })).status).toBe(200);
    await sleep(6_000);
  }
  await rig.resetCounts();
  expect((await visitor.visit(url, { headers })).status).toBe(200);
  const calls = await rig.trace({ to: new RegExp(`^${team.uid}/main/`), kind: /^(rpc|fetch|call|upgrade)$/ });
  // Twice a minute the first one goes to every replica, to confirm the leader.
  expect(calls.map(({ operation }) => operation).join()).toMatch(/^peekpolicy(,peekpolicy,peekpolicy)?,peeklists$/);
});
