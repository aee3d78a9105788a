/** A response that is passed on from a backend ends with the credential that asked for it. */
import { afterEach, beforeAll, beforeEach, expect, test, vi } from 'vitest';
import { type Config, parseConfig } from '../../../../src/apiserver/config/index.ts';
import type { OutboundRequest } from '../../../../src/apiserver/outbound/index.ts';
import { credentialKey } from '../../../../src/apiserver/policy/issued-credentials.ts';
import { addCredential, validity } from '../../../../src/management/credentials/store.ts';
import { type TestApp, testApp } from '../../../support/app.ts';
import { viewOf } from '../../../support/view.ts';

const CORE = '/api/v1/namespaces/default';
const LIFETIME_MS = 3_600_000;

let app: TestApp;
let config: Config;
let sent: OutboundRequest;

async function create(path: string, name: string, fields: object = {}, status?: object): Promise<void> {
  const headers = { authorization: 'Bearer admin' };
  const created = await app.call('POST', path, { metadata: { name }, ...fields }, headers);
  expect(created.status).toBe(201);
  if (status) await app.call('PUT', `${path}/${name}/status`, { ...created.body, status }, headers);
}

beforeAll(async () => {
  const settings = {
    tenant: { uid: crypto.randomUUID(), name: 'default', replicas: [1] },
    staticTokens: 'admin,admin,,system:masters',
    serviceRoutes: { 'default/api': '192.0.2.7:8443' },
  };
  config = parseConfig(JSON.stringify(settings));
  const silentBackend = async (request: OutboundRequest): Promise<Response> => {
    sent = request;
    return new Response(new ReadableStream(), { status: request.headers?.upgrade ? 403 : 200 });
  };
  app = await testApp([], silentBackend, settings, { loopback: undefined });
  await create('/api/v1/namespaces', 'default');
  await create(`${CORE}/serviceaccounts`, 'default');
  await create('/api/v1/nodes', 'n', {}, { addresses: [{ type: 'InternalIP', address: '192.0.2.1' }] });
  const pod = { nodeName: 'n', containers: [{ name: 'c', image: 'i' }] };
  await create(`${CORE}/pods`, 'p', { spec: pod }, { podIP: '192.0.2.5' });
  const service = { namespace: 'default', name: 'api' };
  const spec = { group: 'example.com', version: 'v1', groupPriorityMinimum: 1, versionPriority: 1, service };
  const available = { conditions: [{ type: 'Available', status: 'True' }] };
  await create('/apis/apiregistration.k8s.io/v1/apiservices', 'v1.example.com', { spec }, available);
});

beforeEach(() => {
  vi.stubGlobal('IdentityTransformStream', TransformStream);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
});

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

/** Opens a response with a new credential, and lets it run for a second. */
async function open(path: string, headers: object = {}): Promise<{ response: Response; revoke(): Promise<void> }> {
  const store = { config, keyspace: viewOf(app.keyspace), now: new Date() };
  const info = { user: 'ann', groups: ['system:masters'], issuedBy: 'admin', ...validity(store.now, LIFETIME_MS) };
  const { id, token } = await addCredential(store, info);
  const init = { headers: { authorization: `Bearer ${token}`, ...headers } };
  const response = await app.fetch(new Request(`https://test${path}`, init));
  await vi.advanceTimersByTimeAsync(1_000);
  const revoke = async (): Promise<void> => {
    await app.keyspace.propose({ conditions: [], operations: [{ type: 'delete', key: credentialKey(id) }] });
    await vi.advanceTimersByTimeAsync(1_000);
  };
  return { response, revoke };
}

test.each([
  ['a proxied response', `${CORE}/pods/p/proxy/`, {}, 200],
  ['a refused upgrade', `${CORE}/pods/p/proxy/`, { upgrade: 'websocket' }, 403],
  ['a log', `${CORE}/pods/p/log?follow=true`, {}, 200],
  ['a response of an aggregated API', '/apis/example.com/v1/things', {}, 200],
])('revocation ends %s', async (_, path, headers, status) => {
  const { response, revoke } = await open(path, headers);
  expect([response.status, sent.signal?.aborted]).toEqual([status, false]);
  await revoke();
  expect(sent.signal?.aborted).toBe(true);
});

test('expiry ends a proxied response', async () => {
  await open(`${CORE}/pods/p/proxy/`);
  expect(sent.signal?.aborted).toBe(false);
  await vi.advanceTimersByTimeAsync(LIFETIME_MS);
  expect(sent.signal?.aborted).toBe(true);
});

test('revocation ends a watch', async () => {
  const { response, revoke } = await open(`${CORE}/pods?watch=true`);
  const ended = vi.fn();
  void response.text().then(ended);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(ended).not.toHaveBeenCalled();
  await revoke();
  expect(ended).toHaveBeenCalledWith(expect.stringContaining('ADDED'));
});
