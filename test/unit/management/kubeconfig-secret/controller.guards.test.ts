import { afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { CLUSTER_UID_LABEL } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { deleteSecrets, type Secret, writeSecret } from '../../../../src/management/kubeconfig-secret/secrets.ts';
import { CLUSTERS, type Management, manifest, reconcileCluster } from '../lifecycle/support.ts';
import {
  credentialCount,
  kubeconfigIn,
  NAMESPACES,
  SECRETS,
  SPEC,
  secretOf,
  startManagement,
  statusWith,
  tokenOf,
} from './support.ts';

const HOUR = 3_600_000;
const READY = { status: 'True', reason: 'Ready' };

let m: Management;
beforeAll(async () => {
  vi.stubGlobal('IdentityTransformStream', TransformStream);
  m = await startManagement();
});
afterEach(async () => {
  m.deployment.storage.intercept = undefined;
  await m.call('DELETE', `${CLUSTERS}/a`);
  await m.settle();
});

const condition = (name = 'a') => m.condition(name, 'KubeconfigReady');
const works = async (): Promise<boolean> => (await statusWith(m, 'a', await tokenOf(m, 'a'))) === 200;

test('the Secret has the form of Cluster API, and follows the CA', async () => {
  await m.create('a', SPEC);
  const [cluster, secret, token] = [await m.get('a'), await secretOf(m, 'a'), await tokenOf(m, 'a')];
  expect(secret).toMatchObject({
    type: 'cluster.x-k8s.io/secret',
    metadata: { labels: { 'cluster.x-k8s.io/cluster-name': 'a' }, ownerReferences: [{ uid: cluster.metadata.uid }] },
  });
  expect(kubeconfigIn(secret).clusters).toEqual([{ name: 'a', cluster: { server: 'https://test/clusters/a' } }]);
  expect([await works(), await condition()]).toMatchObject([true, READY]);
  expect(JSON.stringify(cluster)).not.toContain(token);
  await m.update('a', { settings: { serverCA: 'roots' } });
  expect(kubeconfigIn(await secretOf(m, 'a'))).toMatchObject({
    clusters: [{ cluster: { 'certificate-authority-data': btoa('roots') } }],
    users: [{ user: { token } }],
  });
});

test('a renewal overlaps the previous token, at a fixed cost', async () => {
  await m.create('a', SPEC);
  for (let round = 0; round < 4; round++) {
    const before = await tokenOf(m, 'a');
    const writes: string[] = [];
    m.deployment.storage.intercept = (uid, method) => method === 'propose' && writes.push(uid === 'system' ? uid : 'a');
    await m.settle(12 * HOUR - 1);
    expect(writes).toEqual([]);
    await m.settle(1);
    // The run's number, the credential, the Secret, the status and the next timer.
    expect(writes).toEqual(['a', 'a', 'system', 'system', 'system']);
    expect(await tokenOf(m, 'a')).not.toBe(before);
    expect([await works(), await statusWith(m, 'a', before), await credentialCount(m, 'a')]).toEqual([true, 200, 2]);
  }
});

test('another run, or a key rotation, leaves the Secret as it is', async () => {
  await m.create('a', SPEC);
  const before = await secretOf(m, 'a');
  for (const phase of ['begin', 'finish']) await m.change('POST', `${CLUSTERS}/a/rotate`, { phase });
  await m.deployment.requestReconcile('a');
  await m.settle();
  expect([await secretOf(m, 'a'), await works()]).toEqual([before, true]);
});

test.each<[string, string, string, object?]>([
  ['deleted', 'DELETE', `${SECRETS}/a-kubeconfig`],
  [
    'overwritten',
    'PUT',
    `${SECRETS}/a-kubeconfig`,
    { metadata: { name: 'a-kubeconfig' }, type: 'cluster.x-k8s.io/secret' },
  ],
  ['made immutable', 'PATCH', `${SECRETS}/a-kubeconfig`, { immutable: true }],
  ['revoked', 'DELETE', `${CLUSTERS}/a/credentials?all=true`],
])('a Secret that is %s gets a new token, and the old one ends', async (_, method, path, body) => {
  await m.create('a', SPEC);
  const before = await tokenOf(m, 'a');
  await m.change(method, path, body);
  expect([await works(), await statusWith(m, 'a', before), await credentialCount(m, 'a')]).toEqual([true, 401, 1]);
});

test('an edited address is put back, and other keys and labels stay', async () => {
  await m.create('a', SPEC);
  const { value } = (await secretOf(m, 'a')).data;
  const data = { value: btoa(atob(value).replace('https://test', 'https://other')), own: btoa('x') };
  await m.change('PATCH', `${SECRETS}/a-kubeconfig`, { metadata: { labels: { own: 'x' } }, data });
  expect(await secretOf(m, 'a')).toMatchObject({ metadata: { labels: { own: 'x' } }, data: { ...data, value } });
});

test('a suspended cluster is not renewed until it resumes', async () => {
  await m.create('a', SPEC);
  const before = await tokenOf(m, 'a');
  await m.update('a', { suspended: true });
  await m.settle(48 * HOUR);
  expect([await tokenOf(m, 'a'), (await condition())?.reason]).toEqual([before, 'Suspended']);
  await m.update('a', { suspended: false });
  expect(await tokenOf(m, 'a')).not.toBe(before);
  expect([await works(), await condition()]).toMatchObject([true, READY]);
});

test('a missing namespace is named, holds back no other step, and is tried again', async () => {
  const later = vi.fn(async () => ({}));
  m.steps = { ...m.steps, later };
  await m.create('a', { kubeconfigSecret: { namespace: 'late' } });
  expect(await condition()).toMatchObject({ status: 'False', message: 'namespaces "late" not found' });
  expect(await m.condition('a', 'Reconciled')).toMatchObject({
    message: 'kubeconfigSecret: namespaces "late" not found',
  });
  expect([await m.condition('a', 'Ready'), await credentialCount(m, 'a')]).toMatchObject([READY, 0]);
  expect(later).toHaveBeenCalledTimes(1);
  await m.change('POST', NAMESPACES, { metadata: { name: 'late' } });
  await m.settle(1_000);
  expect(await condition()).toMatchObject(READY);
});

test("a Secret of someone else is never written or deleted, even with the cluster's labels", async () => {
  await m.create('a', {});
  const { uid } = (await m.get('a')).metadata;
  const labels = { [CLUSTER_UID_LABEL]: uid, 'cluster.x-k8s.io/cluster-name': 'a' };
  await m.change('POST', SECRETS, { metadata: { name: 'theirs', labels } });
  await m.change('PATCH', `${SECRETS}/theirs`, { metadata: { labels } });
  const before = (await m.call('GET', `${SECRETS}/theirs`)).body;
  await m.update('a', { kubeconfigSecret: { namespace: 'default', name: 'theirs' } });
  expect((await condition())?.message).toContain("the Secret default/theirs exists and is not this cluster's");
  await m.change('DELETE', `${CLUSTERS}/a`);
  expect((await m.call('GET', `${SECRETS}/theirs`)).body).toEqual(before);
});

test("a second Cluster cannot claim the first one's Secret", async () => {
  await m.create('a', SPEC);
  const before = await secretOf(m, 'a');
  await m.create('b', { kubeconfigSecret: { namespace: 'default', name: 'a-kubeconfig' } });
  expect([(await condition('b'))?.reason, await credentialCount(m, 'b')]).toEqual(['Failed', 0]);
  await m.change('DELETE', `${CLUSTERS}/b`);
  expect(await secretOf(m, 'a')).toEqual(before);
});

test.each<[string, object | undefined, number]>([
  ['removing the field', { kubeconfigSecret: null }, 401],
  ['naming another Secret', { kubeconfigSecret: { name: 'other' } }, 401],
  ['deleting the Cluster', undefined, 404],
])('%s deletes the Secret and ends its token', async (_, spec, status) => {
  await m.create('a', SPEC);
  const token = await tokenOf(m, 'a');
  await (spec ? m.update('a', spec) : m.change('DELETE', `${CLUSTERS}/a`));
  expect([(await secretOf(m, 'a')).code, await statusWith(m, 'a', token)]).toEqual([404, status]);
});

test('a policy that quotes the Secret does not put the token into the status', async () => {
  const path = '/clusters/system/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic';
  const metadata = { name: 'quote' };
  const resourceRules = [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['secrets'] }];
  const validations = [{ expression: "object.data.value == ''", messageExpression: "'got ' + object.data.value" }];
  await m.change('POST', `${path}ies`, { metadata, spec: { matchConstraints: { resourceRules }, validations } });
  await m.change('POST', `${path}ybindings`, { metadata, spec: { policyName: 'quote', validationActions: ['Deny'] } });
  await m.create('a', SPEC);
  for (let retry = 0; retry < 3; retry++) await m.settle(HOUR);
  await m.change('DELETE', `${path}ybindings/quote`);
  expect((await condition())?.message).toMatch(/got \[redacted\]$/);
  expect(await credentialCount(m, 'a')).toBe(1);
});

test.each([1, 2, 3, 4])(
  'a renewal that crashes at write %i is repeated without ending the old token',
  async (point) => {
    await m.create('a', SPEC);
    const before = await tokenOf(m, 'a');
    const log = vi.spyOn(console, 'error').mockImplementation(() => undefined);
    onTestFinished(() => log.mockRestore());
    let writes = 0;
    m.deployment.storage.intercept = (_, method) => {
      if (method === 'propose' && ++writes >= point) throw new Error('crash');
    };
    await m.settle(12 * HOUR);
    expect(writes).toBeGreaterThanOrEqual(point);
    m.deployment.storage.intercept = undefined;
    m.restart();
    await m.settle(1_000);
    expect(await tokenOf(m, 'a')).not.toBe(before);
    expect([await works(), await statusWith(m, 'a', before), await credentialCount(m, 'a')]).toEqual([true, 200, 2]);
  },
);

test('the controller neither adopts nor revokes a token that it did not issue', async () => {
  await m.create('a', SPEC);
  const own = await tokenOf(m, 'a');
  const { token: users } = (await m.call('POST', `${CLUSTERS}/a/kubeconfig`, { user: 'gunwale:gitops' })).body;
  const forged = own.replace(/-[0-9a-f]{64}-/, `-${'0'.repeat(64)}-`);
  for (const token of [forged, users]) {
    await m.change('PATCH', `${SECRETS}/a-kubeconfig`, { data: { value: btoa(token) } });
    expect([await works(), await statusWith(m, 'a', users)]).toEqual([true, 403]);
  }
});

test('a late run neither creates a Secret that is no longer named, nor writes or deletes one that was replaced', async () => {
  await m.create('a', SPEC);
  const [cluster, current] = [await m.get('a'), await secretOf(m, 'a')];
  const contents = { labels: {}, data: { value: btoa('late') } };
  const write = (name: string, secret?: Secret) =>
    writeSecret(m.deployment, cluster, { ref: { namespace: 'default', name }, current: secret, contents });
  await expect(write('former')).rejects.toThrow('no longer names it');
  await m.change('DELETE', `${SECRETS}/a-kubeconfig`);
  await expect(write('a-kubeconfig', current)).rejects.toMatchObject({ status: { code: 409 } });
  await expect(deleteSecrets(m.deployment, [current])).rejects.toMatchObject({ status: { code: 409 } });
  expect(await works()).toBe(true);
});

test('a Secret is not created if the spec ceases to name it just before the write', async () => {
  await m.create('a', SPEC);
  const cluster = await m.get('a');
  await m.call('DELETE', `${SECRETS}/a-kubeconfig`);
  m.deployment.storage.intercept = async (_, method) => {
    if (method !== 'propose') return;
    m.deployment.storage.intercept = undefined;
    await m.call('PATCH', `${CLUSTERS}/a`, { spec: { kubeconfigSecret: null } });
  };
  const secret = {
    ref: { namespace: 'default', name: 'a-kubeconfig' },
    current: undefined,
    contents: { labels: {}, data: {} },
  };
  await expect(writeSecret(m.deployment, cluster, secret)).rejects.toThrow('no longer names it');
});

test('a run that stalled before it listed the Secrets does not delete that of a later run', async () => {
  const run = () => reconcileCluster(m.deployment, 'a', m.steps);
  const later = () => m.call('GET', `${SECRETS}/later`);
  let written: unknown;
  await m.call('POST', CLUSTERS, manifest('a', SPEC));
  m.deployment.storage.intercept = async (uid, method, [request]) => {
    if (uid !== 'system' || method !== 'list' || !JSON.stringify(request).includes('/registry/secrets/')) return;
    m.deployment.storage.intercept = undefined;
    await m.call('PATCH', `${CLUSTERS}/a`, { spec: { kubeconfigSecret: { name: 'later' } } });
    await run();
    written = (await later()).body;
  };
  await run();
  expect(await later()).toMatchObject({ status: 200, body: written });
});

test('a late run creates no Secret for a cluster that is being deleted, or for its successor', async () => {
  await m.create('a', SPEC);
  const cluster = await m.get('a');
  const ref = { namespace: 'default', name: 'a-kubeconfig' };
  const write = async (): Promise<unknown> => {
    await m.call('DELETE', `${SECRETS}/a-kubeconfig`);
    return writeSecret(m.deployment, cluster, { ref, current: undefined, contents: { labels: {}, data: {} } });
  };
  await m.call('DELETE', `${CLUSTERS}/a`);
  await expect(write()).rejects.toThrow('no longer names it');
  await m.settle();
  await m.create('a', SPEC);
  await expect(write()).rejects.toThrow('no longer names it');
});
