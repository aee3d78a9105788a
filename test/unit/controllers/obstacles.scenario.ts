/** One object that cannot be written stops no other, and nothing is deleted too early. */
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { createNode, createPod, NODES, NOW, NS, PODS } from './objects.ts';
import { Cluster } from './support.ts';

const WEB = '/api/v1/namespaces/web';
const MAPS = `${NS}/configmaps`;
const QUOTAS = `${NS}/resourcequotas`;
const CLAIMS = `${NS}/persistentvolumeclaims`;
const ADMISSION = '/apis/admissionregistration.k8s.io/v1';
const WAIT = { timeout: 30_000 };
const CLAIM = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };

let cluster: Cluster;
beforeEach(async () => {
  cluster = await Cluster.make();
});

const create = (path: string, name: string, rest: object = {}, metadata: object = {}) =>
  cluster.api.create(path, { metadata: { name, ...metadata }, ...rest });
const wait = (milliseconds: number) => cluster.settle().then(() => cluster.pass(milliseconds));
const refuse = (part: string) => {
  cluster.intercept = ({ method, path, body }) => (method !== 'GET' && (path + body).includes(part) ? 'no' : undefined);
};

async function ownedBy(name: string, blockOwnerDeletion = false): Promise<object> {
  const { uid } = (await create(MAPS, name)).metadata;
  return { ownerReferences: [{ apiVersion: 'v1', kind: 'ConfigMap', name, uid, blockOwnerDeletion }] };
}

/** Only `v2` can be used, since the conversion webhook does not exist. */
async function definePeers(): Promise<void> {
  const version = (name: string) => ({
    name,
    served: true,
    storage: name === 'v2',
    schema: { openAPIV3Schema: { type: 'object' } },
  });
  const clientConfig = { service: { namespace: 'default', name: 'none' } };
  await create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', 'peers.bug.test', {
    spec: {
      group: 'bug.test',
      scope: 'Namespaced',
      names: { plural: 'peers', kind: 'Peer' },
      versions: [version('v1beta1'), version('v2')],
      conversion: { strategy: 'Webhook', webhook: { clientConfig, conversionReviewVersions: ['v1'] } },
    },
  });
  await cluster.settle();
}

const peers = (namespace: string) => `/apis/bug.test/v2/namespaces/${namespace}/peers`;
const PEER = { apiVersion: 'bug.test/v2', kind: 'Peer' };

test('custom resources are deleted through their preferred version', async () => {
  await definePeers();
  await create('/api/v1/namespaces', 'web');
  await create(peers('web'), 'content', PEER);
  await create(peers('default'), 'dependent', PEER, await ownedBy('owner'));
  await create(peers('default'), 'foreground', PEER);
  await cluster.api.delete(WEB, {});
  await cluster.api.delete(`${MAPS}/owner`, {});
  await cluster.api.delete(`${peers('default')}/foreground`, { propagationPolicy: 'Foreground' });
  await cluster.idle(5_000);
  expect([await cluster.find(WEB), await cluster.names(peers('default'))]).toEqual([undefined, []]);
});

describe('namespace deletion', () => {
  beforeEach(() => create('/api/v1/namespaces', 'web').then(() => cluster.settle()));

  test('starts after 5 s, across hibernation', async () => {
    await create(`${WEB}/configmaps`, 'a');
    await cluster.api.delete(WEB, {});
    await wait(4_900);
    expect(await cluster.names(`${WEB}/configmaps`)).toContain('a');
    cluster.evict();
    await cluster.idle(100);
    expect([await cluster.find(WEB), cluster.notes]).toEqual([undefined, []]);
  });

  test('goes past protected objects, also a pod', async () => {
    const resourceRules = [{ apiGroups: [''], apiVersions: ['v1'], operations: ['DELETE'], resources: ['*'] }];
    const validations = [{ expression: "oldObject.metadata.name != 'a'" }];
    await create(`${ADMISSION}/validatingadmissionpolicies`, 'p', {
      spec: { matchConstraints: { resourceRules }, validations },
    });
    await create(`${ADMISSION}/validatingadmissionpolicybindings`, 'p', {
      spec: { policyName: 'p', validationActions: ['Deny'] },
    });
    await create(`${WEB}/pods`, 'a', { spec: { containers: [{ name: 'c', image: 'i' }] } });
    // So large that each is deleted after the one before.
    for (const name of ['a', 'b']) await create(`${WEB}/configmaps`, name, { data: { k: 'x'.repeat(300_000) } });
    await cluster.api.delete(WEB, {});
    await wait(5_000);
    expect(await cluster.names(`${WEB}/configmaps`)).toEqual(['a']);
  });

  test('goes past a slow resource, and a rejected status', async () => {
    const slow = Promise.withResolvers<void>();
    cluster.intercept = ({ path }) =>
      path === `${WEB}/status` ? 'no' : path === `${WEB}/configmaps` ? slow.promise : undefined;
    await cluster.api.delete(WEB, {});
    await wait(5_000);
    await expect.poll(() => cluster.names(`${WEB}/serviceaccounts`), WAIT).toEqual([]);
    slow.resolve();
    await expect.poll(() => cluster.find(WEB), WAIT).toBeUndefined();
  });
});

describe('garbage collection', () => {
  test.each([
    ['fails', () => Promise.resolve(Response.json({ message: 'failed calling webhook' }, { status: 500 }))],
    ['hangs', () => new Promise<Response>(() => undefined)],
  ])('goes past a deletion that %s', async (_, respond) => {
    const owned = await ownedBy('owner');
    for (const name of ['a', 'b']) await create(MAPS, name, { data: { k: 'x'.repeat(300_000) } }, owned);
    await cluster.settle();
    const { api } = cluster.connection;
    cluster.connection.api = (request) => (request.url.endsWith('/configmaps/a') ? respond() : api(request));
    cluster.intercept = ({ path }) => (path === `${MAPS}/a` ? Promise.resolve() : undefined);
    await cluster.api.delete(`${MAPS}/owner`, {});
    await cluster.settle();
    await expect.poll(() => cluster.names(MAPS), WAIT).toEqual(['a', 'kube-root-ca.crt']);
  });

  test('in the foreground deletes other dependents while a blocking one is held', async () => {
    const { ownerReferences } = (await ownedBy('owner', true)) as { ownerReferences: object[] };
    await create(MAPS, 'held', {}, { ownerReferences, finalizers: ['a.io/b'] });
    await create(MAPS, 'other', {}, { ownerReferences: [{ ...ownerReferences[0], blockOwnerDeletion: false }] });
    await cluster.settle();
    await cluster.api.delete(`${MAPS}/owner`, { propagationPolicy: 'Foreground' });
    await cluster.settle();
    expect(await cluster.names(MAPS)).toEqual(['held', 'kube-root-ca.crt', 'owner']);
  });
});

describe('the pod collector', () => {
  beforeEach(async () => {
    await createNode(cluster, 'n');
    for (const name of ['a', 'b']) await createPod(cluster, name, { nodeName: 'n' });
  });

  test('goes past a protected pod, and spares it once the node is back', async () => {
    refuse('/pods/a');
    await cluster.api.delete(`${NODES}/n`, {});
    await wait(40_000);
    expect(await cluster.names(PODS)).toEqual(['a']);
    await createNode(cluster, 'n');
    cluster.intercept = undefined;
    await cluster.idle(20_000);
    expect([await cluster.names(PODS), cluster.notes]).toEqual([['a'], []]);
  });

  test('gives a node its 40 s after each deletion, also for a terminating pod', async () => {
    await cluster.api.delete(`${PODS}/a`, {});
    await cluster.api.delete(`${NODES}/n`, {});
    await wait(30_000);
    await createNode(cluster, 'n');
    await cluster.api.delete(`${NODES}/n`, {});
    await wait(39_000);
    expect(await cluster.names(PODS)).toEqual(['a', 'b']);
    await cluster.idle(1_000);
    expect(await cluster.names(PODS)).toEqual([]);
  });
});

describe('a quota', () => {
  const quota = (name: string, hard: object, more: object = {}) =>
    create(QUOTAS, name, { spec: { hard, ...more } }).then(() => cluster.settle());
  const used = async (name = 'q') => {
    await cluster.settle();
    return (await cluster.find(`${QUOTAS}/${name}`)).status.used;
  };
  const container = (cpu: string) => ({ name: 'c', image: 'i', resources: { requests: { cpu } } });

  test('is counted although the write of another is rejected', async () => {
    refuse('/resourcequotas/a');
    for (const name of ['a', 'b']) await quota(name, { pods: '1' });
    expect(await used('b')).toEqual({ pods: '0' });
  });

  test('is released when a claim leaves its attributes class', async () => {
    const matchExpressions = [{ scopeName: 'VolumeAttributesClass', operator: 'In', values: ['gold'] }];
    await create(CLAIMS, 'c', { spec: CLAIM });
    const report = (name: string) =>
      cluster.api.mergePatch(`${CLAIMS}/c/status`, { status: { currentVolumeAttributesClassName: name } });
    await report('gold');
    await quota('q', { persistentvolumeclaims: '1' }, { scopeSelector: { matchExpressions } });
    expect(await used()).toEqual({ persistentvolumeclaims: '1' });
    await report('silver');
    expect(await used()).toEqual({ persistentvolumeclaims: '0' });
  });

  test('is released when a resize is reported, and when a terminating pod is overdue', async () => {
    await createPod(cluster, 'p', { nodeName: 'n', containers: [container('1')] });
    await createNode(cluster, 'n');
    const report = (cpu: string) =>
      cluster.api.mergePatch(`${PODS}/p/status`, { status: { containerStatuses: [container(cpu)] } });
    await report('2');
    await quota('q', { cpu: '9' });
    expect(await used()).toEqual({ cpu: '2' });
    await report('1');
    expect(await used()).toEqual({ cpu: '1' });
    await cluster.api.delete(`${PODS}/p`, {});
    await wait(60_000);
    expect(await used()).toEqual({ cpu: '1' });
    await cluster.idle(1);
    expect(await used()).toEqual({ cpu: '0' });
  });

  test('counts a kind that is defined later', async () => {
    await quota('q', { 'count/peers.bug.test': '1' });
    await definePeers();
    expect(await used()).toEqual({ 'count/peers.bug.test': '0' });
  });

  test('reads only the pods that changed', async () => {
    for (let i = 0; i < 8; i++) await createPod(cluster, `p${i}`, { containers: [container('300m')] });
    await quota('q', { cpu: '9', pods: '9' });
    const list = vi.spyOn(cluster.keyspace, 'list');
    await cluster.api.delete(`${PODS}/p0`, NOW);
    expect(await used()).toEqual({ cpu: '2100m', pods: '7' });
    const pages = await Promise.all(list.mock.results.map(({ value }) => value));
    expect(pages.flatMap(({ records }) => records).filter(({ key }) => key.includes('/pods/'))).toEqual([]);
  });
});

test("a rejected claim stops none of the pod's other claims", async () => {
  const root = '/apis/resource.k8s.io/v1/namespaces/default';
  const devices = { requests: [{ name: 'r', exactly: { deviceClassName: 'gpu' } }] };
  await create(`${root}/resourceclaimtemplates`, 't', { spec: { spec: { devices } } });
  refuse('p-first');
  await createPod(cluster, 'p', {
    volumes: ['first', 'second'].map((name) => ({ name, ephemeral: { volumeClaimTemplate: { spec: CLAIM } } })),
    resourceClaims: ['first', 'second'].map((name) => ({ name, resourceClaimTemplateName: 't' })),
  });
  await cluster.settle();
  expect(await cluster.names(CLAIMS)).toEqual(['p-second']);
  expect((await cluster.find(`${PODS}/p`)).status.resourceClaimStatuses).toMatchObject([{ name: 'second' }]);
  cluster.intercept = undefined;
  await cluster.idle(1_000);
  expect([await cluster.names(CLAIMS), await cluster.names(`${root}/resourceclaims`)].flat()).toHaveLength(4);
});

test('a rejected default service account is created later', async () => {
  refuse('/serviceaccounts');
  await create('/api/v1/namespaces', 'web');
  await cluster.settle();
  cluster.intercept = undefined;
  await cluster.idle(1_000);
  expect(await cluster.names(`${WEB}/serviceaccounts`)).toEqual(['default']);
});
