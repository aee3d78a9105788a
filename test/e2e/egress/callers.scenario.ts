/** Every kind of call that a cluster makes, on the edge rig: denied at first, then allowed by the operator. */
import { once } from 'node:events';
import { connect, createServer, type Server } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { AGGREGATED, type Backend, settingsFor, startBackend } from '../../edge/isolation/backend.ts';
import { aggregate, defineWidgets, Subject, WIDGETS } from '../../edge/isolation/subject.ts';
import { type Rig, startRig } from '../../edge/rig/rig.ts';
import { CORE, named } from '../../edge/rig/support/api.ts';
import { createCluster, updateCluster } from '../../edge/rig/support/tenants.ts';

/** The namespace's own address: pods and endpoints may not have a loopback one. */
const ADDRESS = '198.18.0.1';
const KUBELET_PORT = 10250;
const HTTP_PORT = 8080;
const DENIED = 'spec.egress.allow';
const relays: Server[] = [];
let rig: Rig;
let backend: Backend;
let tenant: Subject;

/** Makes the backend reachable at another address. */
async function relay(host: string, port: number): Promise<void> {
  const server = createServer((client) => {
    const to = { host: '127.0.0.1', port: backend.port, ca: backend.ca };
    const upstream = port === HTTP_PORT ? connectTls(to) : connect(to);
    upstream.on('error', () => client.destroy());
    client
      .on('error', () => upstream.destroy())
      .pipe(upstream)
      .pipe(client);
  });
  relays.push(server);
  await once(server.listen(port, host), 'listening');
}

async function addWorkload(): Promise<void> {
  const status = { addresses: [{ type: 'InternalIP', address: ADDRESS }] };
  await tenant.text('/api/v1/nodes', { body: named('n', { status }) });
  await tenant.apply(`${CORE}/pods`, 'Pod', 'p', { spec: { nodeName: 'n', containers: [{ name: 'c', image: 't' }] } });
  await tenant.text(`${CORE}/pods/p/status`, {
    method: 'PATCH',
    body: { status: { podIP: ADDRESS, podIPs: [{ ip: ADDRESS }] } },
  });
  const ports = [{ port: HTTP_PORT }];
  await tenant.apply(`${CORE}/services`, 'Service', 's', { spec: { ports } });
  const addresses = [{ ip: ADDRESS, targetRef: { kind: 'Pod', namespace: 'default', name: 'p' } }];
  await tenant.apply(`${CORE}/endpoints`, 'Endpoints', 's', { subsets: [{ addresses, ports }] });
}

function addWebhook(kind: string, resource: string, target: object): Promise<string> {
  const rules = [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: [resource] }];
  const clientConfig = { ...target, caBundle: btoa(backend.ca) };
  const webhooks = [
    { name: 'hook.example.com', rules, clientConfig, sideEffects: 'None', admissionReviewVersions: ['v1'] },
  ];
  return tenant.apply(`/apis/admissionregistration.k8s.io/v1/${kind.toLowerCase()}s`, kind, 'hook', { webhooks });
}

beforeAll(async () => {
  backend = await startBackend();
  await Promise.all([
    relay(ADDRESS, HTTP_PORT),
    relay(ADDRESS, KUBELET_PORT),
    relay('127.0.0.1', 10257),
    relay('127.0.0.1', 10259),
  ]);
  rig = await startRig({ placement: { replicas: 1, locations: ['wnam'] }, regions: ['wnam'] });
  const { token } = await createCluster(rig, 't', { settings: { admissionPlugins: { disable: ['ServiceAccount'] } } });
  tenant = new Subject(rig, 't', 'tenantmark0', token);
  await addWorkload();
  await updateCluster(rig, 't', { settings: settingsFor(backend, 't') });
  const clientConfig = { url: `${backend.url}/convert`, caBundle: btoa(backend.ca) };
  await defineWidgets(tenant, ['v1', 'v2'], {
    strategy: 'Webhook',
    webhook: { clientConfig, conversionReviewVersions: ['v1'] },
  });
  await aggregate(tenant);
  await addWebhook('ValidatingWebhookConfiguration', 'secrets', { url: `https://localhost:${backend.port}/validate` });
  await addWebhook('MutatingWebhookConfiguration', 'limitranges', {
    service: { namespace: 'default', name: 'mock', path: '/mutate' },
  });
});
afterAll(async () => {
  await rig?.stop();
  backend?.close();
  for (const server of relays) server.close();
});

const create = (resource: string, fields?: object) =>
  tenant.fetch(`${CORE}/${resource}?dryRun=All`, { body: named('x', fields) });

/** The path that the backend sees, the request that causes the call, and its response while the call is denied. */
const CALLS: [path: string, send: () => Promise<Response>, denial?: string][] = [
  ['/validate', () => create('secrets')],
  ['/mutate', () => create('limitranges')],
  ['/images', () => create('pods', { spec: { containers: [{ name: 'c', image: 't' }] } })],
  ['/convert', () => tenant.fetch(`${WIDGETS.replace('v1', 'v2')}/same`)],
  ['/authn', () => tenant.fetch('/api', { token: 'webhook-t' }), 'Unauthorized'],
  ['/keys', async () => tenant.fetch('/api', { token: await backend.idToken('t') }), 'Unauthorized'],
  ['/authz', () => tenant.fetch(`${CORE}/pods`, { token: 'static-t' })],
  [AGGREGATED, () => tenant.fetch('/apis/apiregistration.k8s.io/v1/apiservices/v1.mock.example.com')],
  ['/containerLogs/default/p/c', () => tenant.fetch(`${CORE}/pods/p/log`)],
  ['/node', () => tenant.fetch('/api/v1/nodes/n/proxy/node')],
  ['/pod', () => tenant.fetch(`${CORE}/pods/p:${HTTP_PORT}/proxy/pod`)],
  ['/service', () => tenant.fetch(`${CORE}/services/s:${HTTP_PORT}/proxy/service`)],
  ['/healthz', () => tenant.fetch('/api/v1/componentstatuses')],
];

it.each(CALLS.map(([path, send, denial = DENIED]) => ({ path, send, denial })))(
  'denies $path',
  async ({ send, denial }) => {
    await expect.poll(async () => (await send()).text()).toContain(denial);
    expect(backend.calls).toHaveLength(0);
  },
);

it('denies audit events, from the Worker and from the queue', async () => {
  await expect.poll(async () => (await rig.trace({ to: /telemetry/, kind: 'alarm' })).length).toBeGreaterThan(1);
  expect(backend.calls).toHaveLength(0);
});

it('default is not restricted', async () => {
  await rig.json('/api/v1/componentstatuses');
  expect(backend.calls.splice(0).map(({ path }) => path)).toEqual(['/healthz', '/healthz']);
});

it('every call arrives once the operator allows it', async () => {
  await updateCluster(rig, 't', { egress: { allow: ['127.0.0.1', ADDRESS] } });
  for (const [, send] of CALLS) await (await send()).text();
  const missing = () =>
    ['/audit', ...CALLS.map(([path]) => path)].filter((path) => !backend.calls.some((call) => call.path === path));
  await expect.poll(missing).toEqual([]);
});

it('a withdrawn destination is denied on the next request', async () => {
  await expect.poll(() => tenant.status(AGGREGATED)).toBe(200);
  await updateCluster(rig, 't', { egress: { allow: [] } });
  expect(await tenant.status('/api/v1/nodes/n/proxy/withdrawn')).toBe(503);
  expect(await tenant.status(`${AGGREGATED}/withdrawn`)).toBe(503);
  expect(backend.calls.map(({ path }) => path).join()).not.toContain('withdrawn');
});
