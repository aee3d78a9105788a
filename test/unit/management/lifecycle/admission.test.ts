import { beforeAll, expect, test } from 'vitest';
import { CLUSTER_FINALIZER } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { updateStatus } from '../../../../src/management/lifecycle/status.ts';
import { CLUSTERS, Management, manifest } from './support.ts';

const DEFINITIONS = '/clusters/system/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const DEFINITION = `${DEFINITIONS}/clusters.tenancy.gunwale.dev`;

let m: Management;
beforeAll(async () => {
  m = await Management.start();
  await m.create('live', { replicas: 1, settings: { serviceClusterIPRange: '10.96.0.0/16' } });
});

test.each([
  ['a.b', {}, 'metadata.name'],
  ['a'.repeat(64), {}, 'no more than 63'],
  ['system', {}, 'reserved'],
  ['default', {}, 'reserved'],
  ['a', 'text', 'spec'],
  ...['soon', '', '0s', '-1h', '2d', '999999999999h', 5].map((ttl) => ['a', { ttl }, 'spec.ttl']),
  ['a', { replicas: 2 }, 'spec.replicas'],
  ['a', { locations: [] }, 'spec.locations'],
  ['a', { locations: ['mars'] }, 'spec.locations[0]'],
  ['a', { jurisdiction: 'eu', locations: ['wnam'] }, 'only weur and eeur'],
  ['a', { settings: [] }, 'spec.settings'],
  ['a', { settings: { colour: 1 } }, 'unknown setting "colour"'],
  ['a', { settings: { eventTTLSeconds: 'x' } }, 'eventTTLSeconds'],
  ['a', { settings: { admissionPlugins: { enable: ['Nope'] } } }, 'Nope'],
  ...['x', '10.0.0.0/24,10.1.0.0/24', 'fd00::/128', 'fd00::/16'].map((serviceClusterIPRange) => [
    'a',
    { settings: { serviceClusterIPRange } },
    'serviceClusterIPRange',
  ]),
  ['a', { limits: { storage: 'much' } }, 'spec.limits.storage'],
  ['a', { from: 'missing' }, 'spec.from: Not found'],
  ['a', { from: 'system' }, 'cannot be cloned'],
  ['a', { from: 'live', settings: { serviceClusterIPRange: '10.1.0.0/16' } }, '10.96.0.0/16'],
] as [string, unknown, string][])('creating %s with %j is invalid', async (name, spec, message) => {
  const { body } = await m.call('POST', CLUSTERS, manifest(name, spec));
  expect(body).toMatchObject({ code: 422, message: expect.stringContaining(message) });
});

test.each([
  ['live', { from: 'default' }, 'immutable'],
  ['live', { jurisdiction: 'eu' }, 'immutable'],
  ['live', { settings: { serviceClusterIPRange: '10.1.0.0/16' } }, 'immutable'],
  ['default', { ttl: '1h' }, 'cannot expire'],
  ['default', { settings: { auditLog: false } }, 'gunwale deploy'],
  ['system', { replicas: 1 }, 'spec.replicas'],
])('changing %s by %j is invalid', async (name, spec, message) => {
  const { body } = await m.call('PATCH', `${CLUSTERS}/${name}`, { spec });
  expect(body).toMatchObject({ code: 422, message: expect.stringContaining(message) });
});

test('a cluster cannot be moved or cloned before it is ready', async () => {
  await m.call('POST', CLUSTERS, manifest('early'));
  expect((await m.call('PATCH', `${CLUSTERS}/early`, { spec: { replicas: 1 } })).status).toBe(422);
  expect((await m.call('POST', CLUSTERS, manifest('a', { from: 'early' }))).body.message).toContain('not ready');
  await m.settle();
});

test('the default locations lie within the jurisdiction', async () => {
  const { body } = await m.call('POST', `${CLUSTERS}?dryRun=All`, manifest('a', { jurisdiction: 'eu' }));
  expect(body.spec.locations).toEqual(['weur', 'eeur']);
});

test.each([
  ['POST', 'clusters/missing/kubeconfig', 404],
  ['POST', 'clusters/live/unknown', 404],
  ['PUT', 'clusters/live/kubeconfig', 405],
  ['POST', 'watch/clusters/live/kubeconfig', 404],
  ['POST', 'proxy/clusters/live/kubeconfig', 404],
  ['POST', 'namespaces//clusters/live/kubeconfig', 404],
  ['POST', 'clusters//kubeconfig', 404],
  ['POST', 'clusters/live/kubeconfig/more', 404],
  ['DELETE', 'clusters/live//more', 404],
  ['POST', 'clusters/live', 405],
  ['POST', 'watch/clusters', 405],
  ['POST', 'clusters/live/kubeconfig?dryRun=All', 400],
  ['POST', 'clusters/system/kubeconfig', 201],
])('%s %s is %i', async (method, path, status) => {
  expect((await m.call(method, CLUSTERS.replace(/clusters$/, path), {})).status).toBe(status);
});

test('a dry run creates nothing', async () => {
  const before = await m.inventory();
  await m.change('POST', `${CLUSTERS}?dryRun=All`, manifest('dry'));
  expect(await m.inventory()).toEqual(before);
});

test('replacing with a bare manifest keeps the placement, range, owner and finalizer', async () => {
  const { metadata, spec } = await m.get('live');
  const { resourceVersion, labels } = metadata;
  const { body } = await m.call('PUT', `${CLUSTERS}/live`, manifest('live', undefined, { resourceVersion }));
  expect(body).toMatchObject({ spec, metadata: { labels, finalizers: [CLUSTER_FINALIZER] } });
});

test('stripping the finalizer leaks nothing', async () => {
  const before = await m.inventory();
  await m.create('stripped');
  await m.call('DELETE', `${CLUSTERS}/stripped`);
  for (const path of ['stripped', 'stripped/status'])
    await m.call('PATCH', `${CLUSTERS}/${path}`, { metadata: { finalizers: null } });
  await m.settle();
  expect(await m.inventory()).toEqual(before);
});

test.each([
  ['DELETE', `${CLUSTERS}/default`],
  ['DELETE', `${CLUSTERS}/system`],
  ['DELETE', DEFINITION],
  ['DELETE', DEFINITIONS],
  ['PATCH', DEFINITION],
])('%s %s is forbidden even for the operator', async (method, path) => {
  const body = method === 'PATCH' ? { spec: { names: { shortNames: ['c'] } } } : undefined;
  expect((await m.call(method, path, body)).status).toBe(403);
});

test('the table shows failing workloads after its released columns', async () => {
  const failing = { type: 'WorkloadsFailing', status: 'True', reason: 'Failing', message: '1 workload' } as const;
  await updateStatus(m.deployment, await m.get('live'), {}, [failing]);
  const accept = 'application/json;as=Table;v=v1;g=meta.k8s.io';
  const { body } = await m.call('GET', `${CLUSTERS}/live`, undefined, undefined, { accept });
  const names = body.columnDefinitions.map(({ name }: { name: string }) => name);
  expect(names.join(' ')).toBe('Name Ready Age Expires Size Locations Version Replicas URL Message Failing');
  expect(body.rows[0].cells.at(-1)).toBe('True');
});
