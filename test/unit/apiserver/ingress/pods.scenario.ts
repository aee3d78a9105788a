import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { parseConfig } from '../../../../src/apiserver/config/index.ts';
import { balance } from '../../../../src/apiserver/ingress/balancer.ts';
import { Routes } from '../../../../src/apiserver/ingress/routes.ts';
import type { PolicyBundle } from '../../../../src/apiserver/policy/bundle.ts';
import { type TestApp, testApp } from '../../../support/app.ts';

const ADDRESS = '10.1.0.7';
const PODS = '/api/v1/namespaces/default/pods';
const SLICES = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices';
const DELIVERED = `${ADDRESS}:8080`;
const NO_POD = 'The Service "web" has no ready pod.';
const bundle = {
  agents: new Map([['one', { name: 'one', tunnel: 'one' }]]),
  credentials: new Map([['id', { node: 'one', expiresAt: '2999-01-01T00:00:00Z' }]]),
} as unknown as PolicyBundle;

let app: TestApp;
let visit: () => Promise<string>;

async function call(method: string, path: string, body?: object) {
  const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
  const response = await app.call(method, path, body, { 'content-type': type });
  expect(response.status, response.body.message).toBeLessThan(300);
  return response.body;
}

const setStatus = (status: object) => call('PATCH', `${PODS}/web/status`, { status });
const removePod = () => call('DELETE', `${PODS}/web?gracePeriodSeconds=0`);

async function createPod(spec: object = {}): Promise<string> {
  const containers = [{ name: 'main', image: 'none' }];
  await call('POST', PODS, { metadata: { name: 'web' }, spec: { nodeName: 'one', containers, ...spec } });
  return (await setStatus({ phase: 'Running', podIP: ADDRESS, hostIP: ADDRESS })).metadata.uid;
}

const createSlice = (target: object | undefined) =>
  call('POST', SLICES, {
    metadata: { name: 'web', labels: { 'kubernetes.io/service-name': 'web' } },
    addressType: 'IPv4',
    ports: [{ port: 8080 }],
    endpoints: [
      { addresses: [ADDRESS], targetRef: target && { kind: 'Pod', namespace: 'default', name: 'web', ...target } },
    ],
  });

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  app = await testApp(['default'], undefined, { admissionPlugins: { disable: ['ServiceAccount'] } });
  await call('POST', '/api/v1/namespaces/default/services', {
    metadata: { name: 'web' },
    spec: { clusterIP: 'None', ports: [{ port: 80 }] },
  });
  await call('POST', '/apis/networking.k8s.io/v1/namespaces/default/ingresses', {
    metadata: { name: 'web' },
    spec: { ingressClassName: 'gunwale', defaultBackend: { service: { name: 'web', port: { number: 80 } } } },
  });
  const config = parseConfig(JSON.stringify({ tenant: { uid: crypto.randomUUID(), name: 'default', replicas: [1] } }));
  const routes = new Routes({ config, keyspace: () => app.keyspace, keep: () => undefined });
  const exchange = { config, bundle, routes, backend: { service: 'web', port: 80 }, isRepeatable: true };
  // Two seconds later, within which changes take effect.
  visit = async () => {
    vi.advanceTimersByTime(2_000);
    return balance(
      { ...exchange, send: async (_, { address, port }) => new Response(`${address}:${port}`) },
      await routes.of('default'),
    ).then(
      ({ response }) => response.text(),
      ({ message }: Error) => message,
    );
  };
});
afterEach(() => vi.useRealTimers());

test.each<[string, () => Promise<unknown>]>([
  ['has succeeded', () => setStatus({ phase: 'Succeeded' })],
  ['has failed', () => setStatus({ phase: 'Failed' })],
  ['is gone', removePod],
  ['is being deleted', () => call('DELETE', `${PODS}/web`)],
  ['has lost its sandbox', () => setStatus({ conditions: [{ type: 'PodReadyToStartContainers', status: 'False' }] })],
  ['has another address', () => setStatus({ podIP: '10.1.0.8', podIPs: [{ ip: '10.1.0.8' }] })],
  ['is replaced', () => removePod().then(() => createPod())],
])('an endpoint gets no request once its pod %s', async (_, end) => {
  await createSlice({ uid: await createPod() });
  expect(await visit()).toBe(DELIVERED);
  await end();
  expect(await visit()).toBe(NO_POD);
});

test.each([
  [{}, DELIVERED],
  [{ name: 'other' }, NO_POD],
  [undefined, 'The Service "web" has endpoints that are not pods of its namespace, which get no requests.'],
])('an endpoint that is written by hand with the target %j: %s', async (target, outcome) => {
  await createPod();
  await createSlice(target);
  expect(await visit()).toBe(outcome);
});

test.each([
  [{ containerPort: 8080 }, DELIVERED],
  [{ containerPort: 9100 }, 'must declare 8080 as a containerPort'],
  [{ containerPort: 8080, protocol: 'UDP' }, 'must declare 8080 as a containerPort'],
])('a pod on the host network with the port %j: %s', async (port, outcome) => {
  const containers = [{ name: 'main', image: 'none', ports: [port] }];
  await createSlice({ uid: await createPod({ hostNetwork: true, containers }) });
  expect(await visit()).toContain(outcome);
});

test('a pod is read again only after it has changed', async () => {
  await createSlice({ uid: await createPod() });
  const list = vi.spyOn(app.keyspace, 'list');
  const reads = (): number =>
    list.mock.calls.filter(([{ prefix, keysOnly }]) => prefix === '/registry/pods/default/' && !keysOnly).length;
  for (let i = 0; i < 3; i++) await visit();
  expect(reads()).toBe(1);
  await setStatus({ message: 'changed' });
  expect([await visit(), await visit(), reads()]).toEqual([DELIVERED, DELIVERED, 2]);
});
