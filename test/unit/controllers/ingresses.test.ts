import { expect, test } from 'vitest';
import { ingressUrls } from '../../../src/machinery/meta/ingress.ts';
import { Cluster } from './support.ts';

const INGRESSES = '/apis/networking.k8s.io/v1/namespaces/default/ingresses';
const CLASSES = '/apis/networking.k8s.io/v1/ingressclasses';
const defaultBackend = { service: { name: 'web', port: { number: 80 } } };

async function servingCluster(settings: object = {}): Promise<Cluster> {
  const cluster = await Cluster.make('all', undefined, { ingress: 'private', ...settings });
  await cluster.restart({ ingressDomain: 'example.net' });
  return cluster;
}

async function create(cluster: Cluster, name: string, spec: object = { ingressClassName: 'gunwale' }, metadata = {}) {
  await cluster.api.create(INGRESSES, { metadata: { name, ...metadata }, spec: { defaultBackend, ...spec } });
  return urlsOf(cluster, name);
}

async function urlsOf(cluster: Cluster, name: string): Promise<string[]> {
  await cluster.settle();
  return ingressUrls(await cluster.find(`${INGRESSES}/${name}`));
}

test('each distinct host gets a name, which outlasts other edits and a reinstall', async () => {
  const cluster = await servingCluster();
  const rules = [{ host: 'a.example.com' }, { host: '*.example.com' }, { host: 'a.example.com' }, {}];
  const urls = await create(cluster, 'web', { ingressClassName: 'gunwale', rules });
  expect([...new Set(urls)]).toEqual(
    Array(3).fill(expect.stringMatching(/^https:\/\/web-\w+-default\.example\.net\/$/)),
  );
  await cluster.api.mergePatch(`${INGRESSES}/web`, { spec: { rules: [{}, rules[0]!] } });
  expect(await urlsOf(cluster, 'web')).toEqual([urls[2], urls[0]]);
  await cluster.api.delete(`${INGRESSES}/web`, {});
  expect(await create(cluster, 'web')).toEqual([urls[2]]);
  await cluster.api.mergePatch(`${INGRESSES}/web/status`, { status: { loadBalancer: { ingress: null } } });
  expect(await urlsOf(cluster, 'web')).toEqual([urls[2]]);
});

test('only classes of its controller are served, and it keeps its own class', async () => {
  const cluster = await servingCluster();
  expect(await create(cluster, 'none', {})).toEqual([]);
  expect(
    await create(cluster, 'legacy', {}, { annotations: { 'kubernetes.io/ingress.class': 'gunwale' } }),
  ).toHaveLength(1);
  expect(await create(cluster, 'web', { ingressClassName: 'nginx' })).toEqual([]);
  await cluster.api.create(CLASSES, { metadata: { name: 'nginx' }, spec: { controller: 'gunwale.dev/ingress' } });
  expect(await urlsOf(cluster, 'web')).toHaveLength(1);
  await cluster.api.delete(CLASSES, {});
  expect(await urlsOf(cluster, 'web')).toEqual([]);
  expect(await cluster.names(CLASSES)).toEqual(['gunwale']);
});

test("another controller's address stays, and simulated nodes give none to an Ingress of the edge", async () => {
  const cluster = await servingCluster({ simulatedNodes: 1 });
  await create(cluster, 'other', { ingressClassName: 'nginx' });
  await create(cluster, 'web');
  await cluster.restart();
  const addresses = async (name: string) => (await cluster.find(`${INGRESSES}/${name}`)).status.loadBalancer.ingress;
  expect(await addresses('other')).toEqual([{ ip: '198.18.255.254' }]);
  expect(await addresses('web')).toEqual([{ hostname: expect.any(String), ports: [{ port: 443, protocol: 'TCP' }] }]);
  expect(cluster.calls.filter(({ path }) => path.endsWith('/web/status'))).toHaveLength(1);
});

test('without a domain, an event says how to set one', async () => {
  const cluster = await Cluster.make('all', undefined, { ingress: 'public' });
  expect(await create(cluster, 'web')).toEqual([]);
  expect(await cluster.events()).toContainEqual(expect.stringMatching(/NoIngressDomain.*--ingress-domain/));
});

test('a problem is an event once, also if a Service causes it later', async () => {
  const cluster = await servingCluster();
  const services = '/api/v1/namespaces/default/services';
  await cluster.api.create(services, { metadata: { name: 'web' }, spec: { ports: [{ port: 80 }] } });
  await create(cluster, 'web');
  expect(await cluster.events()).toEqual([]);
  await cluster.api.delete(`${services}/web`, {});
  await cluster.settle();
  expect(await cluster.events()).toEqual([expect.stringMatching(/ServiceNotFound/)]);
  await create(cluster, 'other', { ingressClassName: 'nginx' });
  await cluster.restart();
  await cluster.settle();
  expect((await cluster.events()).sort()).toEqual([
    expect.stringMatching(/OtherClass.*"nginx"/),
    expect.stringMatching(/ServiceNotFound/),
  ]);
});

test('a canary gets an event when the Ingress of its path asks for a password later', async () => {
  const cluster = await servingCluster();
  await create(cluster, 'main');
  await create(cluster, 'twin', undefined, { annotations: { 'nginx.ingress.kubernetes.io/canary': 'true' } });
  const shared = async () => (await cluster.events()).filter((event) => event.includes('also holds'));
  expect(await shared()).toEqual([]);
  const annotations = { 'nginx.ingress.kubernetes.io/auth-type': 'basic' };
  await cluster.api.mergePatch(`${INGRESSES}/main`, { metadata: { annotations } });
  await cluster.settle();
  expect(await shared()).toEqual([expect.stringMatching(/of the Ingress "main" also holds for the default backend/)]);
});

test('while it is off, an Ingress makes no work and there is no class', async () => {
  const cluster = await Cluster.make();
  await cluster.restart({ ingressDomain: 'example.net' });
  await cluster.api.create(INGRESSES, {
    metadata: { name: 'web' },
    spec: { ingressClassName: 'gunwale', defaultBackend },
  });
  expect([await cluster.work(), await cluster.names(CLASSES)]).toEqual([[], []]);
  await cluster.restart({ ingress: 'private' });
  expect(await urlsOf(cluster, 'web')).toHaveLength(1);
  await cluster.restart({ ingress: 'off' });
  expect(await urlsOf(cluster, 'web')).toEqual([]);
});
