/** `cluster create --from-kubeconfig` with a mock source. import-reference.slow.ts copies a real kube-apiserver. */
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { CLUSTERS_PATH } from '../../../src/apiserver/tenants/cluster-resource.ts';
import {
  clientOf,
  clusterNamed,
  copy,
  failure,
  folder,
  namesAt,
  POLL,
  run,
  succeeded,
  system,
  temporaryFiles,
  useServer,
} from './import-server.ts';
import { configMaps, type Item, item, refuse, startSource, uidOf } from './import-source.ts';
import { listen, outputOf } from './run.ts';

const PASSWORD = 'hunter2-of-production';
const SHOP = '/api/v1/namespaces/shop';

useServer();

const ownedBy = (apiVersion: string, kind: string, name: string): object => ({
  ownerReferences: [{ apiVersion, kind, name, uid: uidOf(name) }],
});
const namespace = (name: string): Item =>
  item(name, { spec: { finalizers: ['kubernetes'] }, status: { phase: 'Active' } });
const service = (id: string, clusterIPs: string[]): Item =>
  item(id, {
    spec: {
      clusterIP: clusterIPs[0],
      clusterIPs,
      ipFamilies: ['IPv4', 'IPv6'].slice(0, clusterIPs.length),
      ports: [{ port: 443 }],
    },
  });

/** Each address in it is `port` on this machine. */
function production(port: number): Record<string, Item[]> {
  const data = { password: btoa(PASSWORD) };
  const clientConfig = { url: `https://127.0.0.1:${port}/hook` };
  const schema = {
    openAPIV3Schema: { type: 'object', properties: { color: { type: 'string' }, status: { type: 'string' } } },
  };
  const event = item('shop/started', { involvedObject: { kind: 'Pod', namespace: 'shop', name: 'web' } });
  const room = { cpu: '4', memory: '8Gi', pods: '110' };
  return {
    'v1 namespaces': ['default', 'shop', 'other'].map(namespace),
    'v1 configmaps': [
      ...configMaps(600),
      item('shop/owned', {}, ownedBy('example.com/v1', 'Widget', 'blue')),
      item('shop/orphan', {}, ownedBy('apps/v1', 'Deployment', 'forbidden')),
      item('shop/newer', { fieldOfTomorrow: true }),
      item('shop/broken', { data: 7 }),
      item('late/in-unlisted-namespace'),
    ],
    'v1 secrets': [
      item(
        'shop/db',
        { type: 'Opaque', data, immutable: true },
        {
          annotations: {
            'kubectl.kubernetes.io/last-applied-configuration': PASSWORD,
            'meta.helm.sh/release-name': 'shop',
          },
        },
      ),
      item('shop/release', { type: 'helm.sh/release.v1', data }),
      item(
        'shop/token',
        { type: 'kubernetes.io/service-account-token', data: { token: btoa('source-account-token') } },
        { annotations: { 'kubernetes.io/service-account.name': 'robot' } },
      ),
      item('kube-system/bootstrap-token-abcdef', { type: 'bootstrap.kubernetes.io/token', data }),
    ],
    'v1 serviceaccounts': [item('shop/robot')],
    'v1 events': [event],
    'events.k8s.io/v1 events': [event],
    'v1 nodes': [
      item(
        'gpu-1',
        {
          spec: { taints: [{ key: 'gpu', effect: 'NoSchedule' }] },
          status: {
            capacity: room,
            allocatable: room,
            addresses: [{ type: 'InternalIP', address: '127.0.0.1' }],
            daemonEndpoints: { kubeletEndpoint: { Port: port } },
          },
        },
        { labels: { pool: 'gpu' } },
      ),
    ],
    'v1 pods': [
      item('shop/web', {
        spec: {
          nodeName: 'gpu-1',
          nodeSelector: { pool: 'gpu' },
          tolerations: [{ key: 'gpu', operator: 'Exists' }],
          containers: [{ name: 'web', image: 'web' }],
        },
        status: { phase: 'Running' },
      }),
    ],
    'v1 persistentvolumes': [
      item(
        'disk',
        {
          spec: {
            capacity: { storage: '1Gi' },
            accessModes: ['ReadWriteOnce'],
            persistentVolumeReclaimPolicy: 'Delete',
            claimRef: { namespace: 'other', name: 'data', uid: 'uid-data' },
            csi: { driver: 'ebs', volumeHandle: 'vol' },
          },
        },
        { annotations: { 'pv.kubernetes.io/provisioned-by': 'ebs' } },
      ),
    ],
    'v1 services': [
      service('default/kubernetes', ['172.20.0.1']),
      service('shop/web', ['172.20.200.9', 'fd00:1::9']),
      item('shop/metrics', { spec: { type: 'ExternalName', externalName: '127.0.0.1' } }),
    ],
    'apps/v1 deployments': [],
    'flowcontrol.apiserver.k8s.io/v1beta2 flowschemas': [],
    'metrics.k8s.io/v1beta1 pods': [],
    'apiregistration.k8s.io/v1 apiservices': [
      item('v1beta1.metrics.k8s.io', {
        spec: {
          group: 'metrics.k8s.io',
          version: 'v1beta1',
          groupPriorityMinimum: 100,
          versionPriority: 100,
          insecureSkipTLSVerify: true,
          service: { namespace: 'shop', name: 'metrics', port },
        },
        status: { conditions: [{ type: 'Available', status: 'True' }] },
      }),
    ],
    'admissionregistration.k8s.io/v1 validatingwebhookconfigurations': [
      item('policy', {
        webhooks: [
          {
            name: 'policy.example.com',
            clientConfig,
            sideEffects: 'None',
            admissionReviewVersions: ['v1'],
            rules: [{ operations: ['CREATE'], apiGroups: [''], apiVersions: ['v1'], resources: ['configmaps'] }],
          },
        ],
      }),
    ],
    'apiextensions.k8s.io/v1 customresourcedefinitions': [
      item(
        'widgets.example.com',
        {
          spec: {
            group: 'example.com',
            scope: 'Namespaced',
            names: { plural: 'widgets', kind: 'Widget' },
            conversion: { strategy: 'Webhook', webhook: { clientConfig, conversionReviewVersions: ['v1'] } },
            versions: [
              { name: 'v2', served: true, storage: false, schema },
              { name: 'v1', served: true, storage: true, schema, selectableFields: [{ jsonPath: '.color' }] },
            ],
          },
          status: {
            acceptedNames: { plural: 'widgets', singular: 'widget', kind: 'Widget', listKind: 'WidgetList' },
            storedVersions: ['v1'],
            conditions: ['NamesAccepted', 'Established'].map((type) => ({ type, status: 'True' })),
          },
        },
        { generation: 3 },
      ),
    ],
    'example.com/v2 widgets': [],
    'example.com/v1 widgets': [item('shop/blue', { color: 'blue', status: 'painted' })],
  };
}

test('copies an old, unreliable and partly forbidden source, and never calls it afterwards', async () => {
  let calls = 0;
  const trap = createServer((socket) => {
    calls++;
    socket.destroy();
  });
  const port = await listen(trap);
  onTestFinished(() => void trap.close());
  const source = await startSource(production(port));
  const once = [410, 429, 503, 0];
  source.fault = ({ pathname, searchParams }, response) => {
    if (pathname.endsWith('/deployments')) return refuse(response, 403);
    const code = searchParams.has('continue') ? once.shift() : undefined;
    if (code === 0) response.write('{"items":[', () => response.destroy());
    return code === 0 || (code !== undefined && refuse(response, code));
  };
  const { stderr } = await succeeded(copy(source, 'copy --allow-egress 127.0.0.1'));
  expect(once).toEqual([]);
  expect(
    source.requests.filter((line) => !line.startsWith('GET ') || /metrics|\/v2\/|events\.k8s\.io\/v1\//.test(line)),
  ).toEqual([]);
  expect(stderr.split('\n').filter((line) => /^(Not|Changed)/.test(line))).toEqual([
    'Changed: conversion webhooks are replaced by the strategy None: widgets.example.com',
    'Changed: fields that Kubernetes 1.36 lacks are dropped: ConfigMap shop/newer (unknown field "fieldOfTomorrow")',
    'Changed: references to owners that were not copied are removed: ConfigMap shop/orphan',
    'Changed: the source is Kubernetes 1.29, and the copy is 1.36',
    'Changed: values are replaced by "redacted": Secret shop/db',
    'Changed: volumes whose claims were not copied get the reclaim policy Retain: disk',
    'Not copied: Helm releases, which can hold secret values (see --include-secrets): Secret shop/release',
    'Not copied: bootstrap tokens',
    'Not copied: flowschemas.flowcontrol.apiserver.k8s.io (the copy serves none of its versions)',
    expect.stringContaining('Not copied: objects that cannot be stored: ConfigMap shop/broken ('),
    'Not copied: the API group metrics.k8s.io (it is aggregated, or its CRDs were not copied)',
    'Not read: deployments.apps (forbidden)',
  ]);
  const { spec } = (await clusterNamed('copy'))!;
  expect(spec.ttl).toBeUndefined();
  expect(spec.settings?.serviceClusterIPRange).toBe('172.20.0.0/16,fd00:1::/112');

  const client = await clientOf('copy');
  const get = (path: string): Promise<Item> => client.json('GET', path);
  await expect
    .poll(() => get(`${SHOP}/pods/web`), POLL)
    .toMatchObject({
      metadata: { uid: uidOf('web') },
      spec: { nodeName: 'gpu-1' },
      status: { phase: 'Running' },
    });
  await expect.poll(() => get(`${SHOP}/secrets/token`), POLL).toHaveProperty('data.token');
  await expect
    .poll(() => get('/apis/apiregistration.k8s.io/v1/apiservices/v1beta1.metrics.k8s.io'), POLL)
    .toMatchObject({ status: { conditions: [{ status: 'False' }] } });
  await expect
    .poll(() => namesAt(client, '/apis/rbac.authorization.k8s.io/v1/clusterroles'), POLL)
    .toContain('cluster-admin');
  expect(await get('/apis/example.com/v1/widgets?fieldSelector=color%3Dblue')).toMatchObject({
    items: [{ metadata: { uid: uidOf('blue') }, status: 'painted' }],
  });
  expect(await get(`${SHOP}/configmaps/owned`)).toMatchObject({
    metadata: ownedBy('example.com/v1', 'Widget', 'blue'),
  });
  expect((await namesAt(client, `${SHOP}/configmaps`)).filter((name) => /^(map-|orphan)/.test(name))).toHaveLength(601);
  expect(await namesAt(client, '/api/v1/namespaces/late/configmaps')).toContain('in-unlisted-namespace');
  expect(await namesAt(client, '/api/v1/persistentvolumes')).toEqual(['disk']);
  expect(await get(`${SHOP}/secrets/db`)).toMatchObject({
    metadata: { annotations: { 'meta.helm.sh/release-name': 'shop' } },
    data: { password: btoa('redacted') },
  });
  await expect(
    client.json('POST', `${SHOP}/services`, {
      metadata: { name: 'second' },
      spec: { clusterIP: '172.20.200.9', ports: [{ port: 1 }] },
    }),
  ).rejects.toThrow('already allocated');
  await expect(client.withCredentials({}).json('GET', '/version')).rejects.toThrow('401');

  await outputOf(run('snapshot save copy copy.snapshot'));
  const everything = readFileSync(join(folder, 'copy.snapshot'), 'utf8') + stderr;
  for (const secret of [PASSWORD, btoa(PASSWORD), btoa('source-account-token')])
    expect(everything).not.toContain(secret);

  await outputOf(run('cluster create restored --from-snapshot copy.snapshot --allow-egress 127.0.0.1'));
  await outputOf(run('cluster create clone --from copy --allow-egress 127.0.0.1'));
  await outputOf(run('cluster update clone --reset-settings'));
  const write = async (name: string): Promise<unknown> =>
    (await clientOf(name)).json('POST', `${SHOP}/configmaps`, { metadata: { generateName: 'new-' } });
  await Promise.all([write('copy'), write('clone'), write('restored')]);
  expect((await clusterNamed('restored'))!.spec.settings).toMatchObject({
    simulatedNodes: 1,
    authentication: { anonymous: { enabled: false } },
  });
  await client.json('POST', '/apis/example.com/v2/namespaces/shop/widgets', {
    apiVersion: 'example.com/v2',
    kind: 'Widget',
    metadata: { name: 'red' },
  });
  await expect(get('/apis/metrics.k8s.io/v1beta1/pods')).rejects.toThrow();
  await expect(get(`${SHOP}/services/metrics:${port}/proxy/`)).rejects.toThrow();
  expect(calls).toBe(0);

  await outputOf(run('cluster update copy --offline=false'));
  await expect(write('copy')).rejects.toThrow('failed calling webhook');
  expect(calls).toBeGreaterThan(0);
});

test('copies the chosen namespaces and Secret values, and shrinks pages of large objects', async () => {
  const source = await startSource({ ...production(1), 'v1 configmaps': configMaps(60, 300_000) });
  const secretsOf = async (name: string): Promise<string> => (await clientOf(name)).text('GET', '/api/v1/secrets');
  await succeeded(copy(source, 'helm --namespaces shop --include-secrets helm --ttl 2h'));
  expect(source.requests.filter((line) => line.includes('/configmaps')).map((line) => line.split('?')[1])).toEqual([
    'limit=250',
    'limit=50',
    'limit=50&continue=50',
  ]);
  expect((await clusterNamed('helm'))!.spec.ttl).toBe('2h');
  const client = await clientOf('helm');
  expect(await namesAt(client, '/api/v1/namespaces')).not.toContain('other');
  await expect.poll(() => namesAt(client, '/api/v1/namespaces/default/services'), POLL).toEqual(['kubernetes']);
  expect((await secretsOf('helm')).split(btoa(PASSWORD))).toHaveLength(2);

  await succeeded(copy(await startSource(production(1)), 'all --include-secrets all'));
  expect((await secretsOf('all')).split(btoa(PASSWORD))).toHaveLength(3);
  expect(await secretsOf('all')).not.toContain(btoa('source-account-token'));
});

test('a copy keeps its allocations, and lacks the devices of the namespaces that are left out', async () => {
  const DRA = 'resource.k8s.io/v1';
  const [driver, devices] = ['example.com', ['shop', 'other', 'free'].map((name) => ({ name }))];
  const claim = (namespace: string): Item =>
    item(`${namespace}/gpu`, {
      spec: { devices: { requests: [{ name: 'gpu', exactly: { deviceClassName: 'gpu' } }] } },
      status: { allocation: { devices: { results: [{ request: 'gpu', driver, pool: 'p', device: namespace }] } } },
    });
  const slice = { driver, nodeName: 'gpu-1', pool: { name: 'p', resourceSliceCount: 1 }, devices };
  const source = await startSource({
    ...production(1),
    [`${DRA} resourceslices`]: [item('gpus', { spec: slice })],
    [`${DRA} resourceclaims`]: ['shop', 'other'].map(claim),
  });
  await succeeded(copy(source, 'devices --namespaces shop'));
  const client = await clientOf('devices');
  const read = async (path: string) => JSON.parse(await client.text('GET', `/apis/${DRA}/${path}`));
  expect((await read('resourceslices/gpus')).spec.devices).toEqual([{ name: 'shop' }, { name: 'free' }]);
  expect((await read('namespaces/shop/resourceclaims/gpu')).status).toEqual(claim('shop').status);
});

test('names the cause of a failure, and leaves no cluster', async () => {
  const source = await startSource({ 'v1 namespaces': [namespace('shop')], 'v1 configmaps': configMaps(12, 500_000) });
  await system.json('POST', CLUSTERS_PATH, {
    apiVersion: 'tenancy.gunwale.dev/v1',
    kind: 'Cluster',
    metadata: { name: 'taken' },
    spec: {},
  });
  expect(await failure(copy(source, 'taken'))).toContain('already exists');
  expect(source.requests).toEqual(['GET /version']);
  expect((await clusterNamed('taken'))!.metadata.deletionTimestamp).toBeUndefined();

  expect(await failure(run('cluster create bad --namespaces shop'))).toContain('--namespaces needs --from-kubeconfig');
  expect(await failure(copy(source, 'bad --namespaces='))).toContain('"" is not a namespace name');
  expect(await failure(copy(source, 'bad --namespaces shpo'))).toContain('it has no namespace shpo');
  expect(await failure(copy(source, 'bad --storage-limit 4Mi'))).toMatch(/cluster bad was deleted.*storage limit/s);
  source.fault = ({ pathname }, response) =>
    pathname.endsWith('/configmaps') && refuse(response, 401, 'expired\n\u001b[2J');
  expect(await failure(copy(source, 'bad'))).toMatch(
    /^gunwale: Cannot copy the cluster at [\d.:]+ 401: expired \\u001b\[2J\n$/,
  );
  expect(await clusterNamed('bad')).toBeUndefined();
});

test('an interrupt deletes the cluster, and leaves no file', async () => {
  const running = copy(await startSource({ 'v1 configmaps': configMaps(40, 300_000) }), 'interrupted');
  await expect.poll(() => clusterNamed('interrupted'), { ...POLL, interval: 20 }).toHaveProperty('spec.ttl');
  running.child.kill('SIGINT');
  expect((await running.ended).code).toBe(130);
  expect(await clusterNamed('interrupted')).toBeUndefined();
  expect(temporaryFiles()).toEqual([]);
});
