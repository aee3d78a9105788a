import { beforeAll, expect, test, vi } from 'vitest';
import { OWNER_ANNOTATION } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { encodeStored } from '../../../../src/machinery/codec/stored.ts';
import { APPROVAL_ANNOTATION, approvalOf } from '../../../../src/management/kubeconfig-secret/approval.ts';
import { clusterKey } from '../../../../src/management/lifecycle/objects.ts';
import { CLUSTERS, type Management, manifest } from '../lifecycle/support.ts';
import { SPEC, secretOf, startManagement, statusWith, tokenOf } from './support.ts';

const VERBS = ['get', 'create', 'update', 'delete'];
const ROLES = '/clusters/system/apis/rbac.authorization.k8s.io/v1/namespaces/default';
const APPLY = { 'content-type': 'application/apply-patch+yaml' };

let m: Management;

async function grantSecrets(user: string, verbs: string[]): Promise<void> {
  const metadata = { name: user };
  await m.change('POST', `${ROLES}/roles`, { metadata, rules: [{ apiGroups: [''], resources: ['secrets'], verbs }] });
  const binding = { metadata, roleRef: { kind: 'Role', name: user }, subjects: [{ kind: 'User', name: user }] };
  await m.change('POST', `${ROLES}/rolebindings`, binding);
}

beforeAll(async () => {
  vi.stubGlobal('IdentityTransformStream', TransformStream);
  m = await startManagement();
  const owners = ['ann', ...VERBS.map((verb) => `no-${verb}`)];
  const staticTokens = [...owners, 'editor'].map((user) => `${user},${user},`).join('\n');
  await m.update('system', { settings: { staticTokens } });
  for (const user of owners) await m.grant(user, 'create');
  await m.grant('editor', 'patch');
  for (const user of [...owners, 'editor'])
    await grantSecrets(
      user,
      VERBS.filter((verb) => user !== `no-${verb}`),
    );
});

test.each(VERBS)('an owner without %s on the Secret cannot name it with any request', async (verb) => {
  const user = `no-${verb}`;
  await m.create(user, {}, user);
  const { resourceVersion } = (await m.get(user)).metadata;
  const responses = [
    await m.call('POST', CLUSTERS, manifest('new', SPEC), user),
    await m.call('PATCH', `${CLUSTERS}/new?fieldManager=x`, manifest('new', SPEC), user, APPLY),
    await m.call('PUT', `${CLUSTERS}/${user}`, manifest(user, SPEC, { resourceVersion }), user),
    await m.call('PATCH', `${CLUSTERS}/${user}`, { spec: SPEC }, user),
    await m.call('PATCH', `${CLUSTERS}/${user}?fieldManager=x`, manifest(user, SPEC), user, APPLY),
  ];
  for (const { body } of responses)
    expect(body).toMatchObject({ code: 403, message: expect.stringContaining(`"${verb}" on the Secret default/`) });
});

test('an owner names Secrets only in their namespace, also for a generated name', async () => {
  const { body } = await m.call('POST', CLUSTERS, manifest('', SPEC, { generateName: 'pr-' }), 'ann');
  const { name } = body.metadata;
  await m.settle();
  expect(await statusWith(m, name, await tokenOf(m, name))).toBe(200);
  await expect(m.update(name, { kubeconfigSecret: { namespace: 'kube-system' } }, 'ann')).rejects.toThrow(
    `"get" on the Secret kube-system/${name}-kubeconfig`,
  );
});

test('the right to change a Cluster gives no credential, and other changes keep the Secret', async () => {
  await m.create('edited', SPEC, 'ann');
  const [before, mine] = [await secretOf(m, 'edited'), { kubeconfigSecret: { name: 'mine' } }];
  await expect(m.update('edited', mine, 'editor')).rejects.toThrow('"create" on its clusters/kubeconfig');
  await m.change('PATCH', `${CLUSTERS}/edited`, { metadata: { annotations: null }, spec: { ttl: '1h' } }, 'editor');
  expect(await secretOf(m, 'edited')).toEqual(before);
  await m.grant('editor', 'create', 'clusters/kubeconfig');
  await m.update('edited', mine, 'editor');
  expect((await m.condition('edited', 'KubeconfigReady'))?.message).toContain('default/mine is valid');
});

test("a transfer must give up the previous owner's Secret", async () => {
  await m.create('given', SPEC, 'ann');
  const token = await tokenOf(m, 'given');
  const metadata = { annotations: { [OWNER_ANNOTATION]: 'bob' } };
  await expect(m.change('PATCH', `${CLUSTERS}/given`, { metadata })).rejects.toThrow('the previous owner could read');
  await m.change('PATCH', `${CLUSTERS}/given`, { metadata, spec: { kubeconfigSecret: { name: 'bobs' } } });
  expect([(await secretOf(m, 'given')).code, await statusWith(m, 'given', token)]).toEqual([404, 401]);
  expect((await m.condition('given', 'KubeconfigReady'))?.status).toBe('True');
});

test('a field that the previous release stored unchecked has no effect until it is set again', async () => {
  await m.create('approved', SPEC, 'ann');
  await m.create('unchecked', {}, 'ann');
  const cluster = await m.get('unchecked');
  Object.assign(cluster.spec, SPEC);
  cluster.metadata.annotations[APPROVAL_ANNOTATION] = (await m.get('approved')).metadata.annotations[
    APPROVAL_ANNOTATION
  ];
  delete cluster.metadata.resourceVersion;
  const [keyspace, key] = [m.deployment.system.keyspace(), clusterKey('unchecked')];
  const { meta } = (await keyspace.get([key], { type: 'linearizable' })).records[0]!;
  const { value, tag } = encodeStored(cluster, meta.tag.schema);
  await keyspace.propose({
    conditions: [],
    operations: [
      { type: 'put', key, value, meta: { labels: meta.labels, fields: meta.fields, terms: meta.terms, tag } },
    ],
  });
  await m.update('unchecked', { ttl: '1h' }, 'ann');
  expect((await m.condition('unchecked', 'KubeconfigReady'))?.message).toContain('remove the field and set it again');
  expect((await secretOf(m, 'unchecked')).code).toBe(404);
  for (const spec of [{ kubeconfigSecret: null }, SPEC]) await m.update('unchecked', spec, 'ann');
  expect(await statusWith(m, 'unchecked', await tokenOf(m, 'unchecked'))).toBe(200);
});

test.each([
  ['default', {}, 'spec.kubeconfigSecret.namespace: Required value'],
  ['default', 'flux', 'must be of type object'],
  ['default', { namespace: 'a/b' }, 'spec.kubeconfigSecret.namespace: Invalid value: "a/b"'],
  ['default', { namespace: 'a', name: '../b' }, 'spec.kubeconfigSecret.name: Invalid value: "../b"'],
  ['system', { namespace: 'a' }, '"system" cannot hold its own kubeconfig'],
])('%s refuses %j', async (name, kubeconfigSecret, message) => {
  await expect(m.update(name, { kubeconfigSecret })).rejects.toThrow(message);
});

test('another format takes the same permission as another Secret', async () => {
  await m.create('formatted', SPEC, 'ann');
  await m.grant('no-get', 'patch');
  await expect(m.update('formatted', { kubeconfigSecret: { format: 'argocd' } }, 'no-get')).rejects.toThrow(
    'requires owning the cluster',
  );
});

test('an approval holds for one cluster, owner and Secret', async () => {
  const approval = (name: string, owner: string, namespace: string) =>
    approvalOf(m.deployment, {
      metadata: { name, annotations: { [OWNER_ANNOTATION]: owner } },
      spec: { kubeconfigSecret: { namespace, name: 'secret' } },
    } as never);
  const approvals = [
    approval('a', 'ann', 'x'),
    approval('b', 'ann', 'x'),
    approval('a', 'bob', 'x'),
    approval('a', 'ann', 'y'),
  ];
  expect(new Set(await Promise.all(approvals)).size).toBe(4);
});
