/** The changes of a Cluster that take `escalate`, and the checks of a clone's source. */
import { beforeAll, expect, test } from 'vitest';
import {
  type ClusterObject,
  type ClusterSpec,
  KEEP_SNAPSHOTS_ANNOTATION,
  LOST_REPLICAS_ANNOTATION,
  OWNER_ANNOTATION,
  SOURCE_ANNOTATION,
  SUSPENDED_BY_ANNOTATION,
} from '../../../../../src/apiserver/tenants/cluster-resource.ts';
import {
  forgetRequest,
  REQUEST_ANNOTATION,
  storedRequest,
} from '../../../../../src/management/lifecycle/clone/request.ts';
import { costlyChange, privilegedChange } from '../../../../../src/management/lifecycle/guards/privileges.ts';
import { CLUSTERS, type Management, manifest } from '../support.ts';
import { RBAC, rejected, storeUnchecked, withOwners } from './support.ts';

let m: Management;
beforeAll(async () => {
  m = await withOwners();
  await m.create('anns', {}, 'ann');
});

const object = (spec: object = {}, annotations: object = {}, name = 'a'): ClusterObject =>
  ({ metadata: { name, annotations: { [OWNER_ANNOTATION]: 'ann', ...annotations } }, spec }) as ClusterObject;
const egress = { egress: { allow: ['a.example'] } };

test.each<[string, ClusterObject | undefined, ClusterObject]>([
  ['setting another owner', undefined, object({}, { [OWNER_ANNOTATION]: 'bob' })],
  ['lifting the suspension', object({ suspended: true }, { [SUSPENDED_BY_ANNOTATION]: 'ops' }), object()],
  ['changing the annotation', object({}, { [KEEP_SNAPSHOTS_ANNOTATION]: 'false' }), object()],
  ['declaring replicas lost', object(), object({}, { [LOST_REPLICAS_ANNOTATION]: '1' })],
  ['changing the version', object({}, {}, 'default'), object({ version: '1.37' }, {}, 'default')],
  ['adding to spec.egress', object(), object(egress)],
  ['removing spec.egress', object(egress, {}, 'default'), object({}, {}, 'default')],
  ['making its Ingresses public', object(), object({ settings: { ingress: 'public' } })],
  ['a Cluster object of more than', object(), object({}, { large: 'x'.repeat(256 << 10) })],
])('%s is privileged', (action, old, cluster) => {
  expect(privilegedChange(cluster, old, 'ann')).toEqual(expect.stringContaining(action));
  expect(privilegedChange(cluster, cluster, 'ann')).toBeUndefined();
});

test.each<[string, object]>([
  ['simulated nodes', { settings: { simulatedNodes: 1_000 } }],
  ['snapshots a day', { snapshots: { interval: '1m' } }],
  ['raising spec.limits', { limits: { watches: 1_000_000 } }],
  ['authorizers', { settings: { authorization: { authorizers: Array(17).fill({}) } } }],
  ['hstsDirectives', { settings: { hstsDirectives: Array(17).fill('a') } }],
  ['EventRateLimit', { settings: { admission: { EventRateLimit: { limits: Array(5).fill({}) } } } }],
  ['audit log', { settings: { auditLogOptions: { format: 'legacy' } } }],
])('the cost of %s is privileged', (what, spec) => {
  expect(costlyChange('a', {}, spec as ClusterSpec)).toEqual(expect.stringContaining(what));
  expect(costlyChange('a', spec as ClusterSpec, spec as ClusterSpec)).toBeUndefined();
});

test('escalate counts for the cluster that its rule names', async () => {
  await m.create('granted', {}, 'ann');
  const metadata = { name: 'escalate' };
  const rule = {
    apiGroups: ['tenancy.gunwale.dev'],
    resources: ['clusters'],
    verbs: ['escalate'],
    resourceNames: ['granted'],
  };
  await m.change('POST', `${RBAC}/clusterroles`, { metadata, rules: [rule] });
  const subjects = [{ kind: 'User', name: 'ann' }];
  await m.change('POST', `${RBAC}/clusterrolebindings`, {
    metadata,
    roleRef: { kind: 'ClusterRole', ...metadata },
    subjects,
  });
  await m.update('granted', egress, 'ann');
  await expect(m.update('anns', egress, 'ann')).rejects.toThrow('requires the verb "escalate"');
});

test("the operator's suspension freezes a cluster, and its owner's does not", async () => {
  const change = () =>
    m.call('PATCH', `${CLUSTERS}/frozen`, { metadata: { labels: { at: crypto.randomUUID() } } }, 'bob');
  await m.create('frozen', { suspended: true }, 'bob');
  expect([(await change()).status, (await m.get('frozen')).metadata.annotations[SUSPENDED_BY_ANNOTATION]]).toEqual([
    200,
    undefined,
  ]);
  await m.update('frozen', { suspended: true });
  expect(await change()).toMatchObject(rejected(403, 'the cluster is suspended by'));
});

const clone = (name: string, spec: object, token?: string) => m.call('POST', CLUSTERS, manifest(name, spec), token);

test("cloning takes the permission to download another user's cluster", async () => {
  expect(await clone('stolen', { from: 'anns' }, 'bob')).toMatchObject(
    rejected(403, 'requires "get" on its clusters/snapshot'),
  );
  expect((await m.call('POST', `${CLUSTERS}?dryRun=All`, manifest('own', { from: 'anns' }), 'ann')).status).toBe(201);
});

test('a source that is being deleted is refused, and a later cluster of its name is not copied', async () => {
  await m.create('reused');
  await clone('waiting', { from: 'reused', suspended: true });
  await m.call('DELETE', `${CLUSTERS}/reused`);
  expect(await clone('late', { from: 'reused' })).toMatchObject(rejected(422, 'is being deleted'));
  await m.settle();
  await m.create('reused');
  await m.update('waiting', { suspended: false });
  expect((await m.condition('waiting', 'Ready'))?.message).toContain('was deleted before it was copied');
});

test("a clone stays in its source's jurisdiction", async () => {
  await m.create('paris', { jurisdiction: 'eu' });
  expect(await clone('moved', { from: 'paris', jurisdiction: 'us' })).toMatchObject(rejected(422, 'jurisdiction "eu"'));
  expect((await clone('moved', { from: 'paris' })).body.spec?.jurisdiction).toBe('eu');
  await storeUnchecked(m, 'moved', ({ spec }) => delete spec.jurisdiction);
  await m.settle();
  expect((await m.condition('moved', 'Ready'))?.message).toContain('jurisdiction "eu"');
});

test('a clone is not copied once its requester has lost the source', async () => {
  await m.create('lent', {}, 'ann');
  await clone('borrowed', { from: 'lent' }, 'ann');
  await m.change('PATCH', `${CLUSTERS}/lent`, { metadata: { annotations: { [OWNER_ANNOTATION]: 'bob' } } });
  expect((await m.condition('borrowed', 'Ready'))?.message).toContain('the copy is refused for "ann"');
});

test('a stored request holds for one clone, source and user, and is removed after the copy', async () => {
  const { body } = await clone('signed', { from: 'anns' }, 'ann');
  const { annotations } = body.metadata;
  const userOf = async (name: string, changed: object) =>
    (await storedRequest(m.deployment, object({}, { ...annotations, ...changed }, name)))?.user.name;
  expect([
    await userOf('signed', {}),
    await userOf('other', {}),
    await userOf('signed', { [SOURCE_ANNOTATION]: 'other' }),
    await userOf('signed', { [REQUEST_ANNOTATION]: annotations[REQUEST_ANNOTATION].replace('"ann"', '"bob"') }),
  ]).toEqual(['ann', undefined, undefined, undefined]);
  m.steps = { cloneRequest: forgetRequest };
  await m.settle();
  expect((await m.get('signed')).metadata.annotations[REQUEST_ANNOTATION]).toBeUndefined();
});

test('a source that is not ready is refused, although its storage exists', async () => {
  await m.create('unready');
  await storeUnchecked(m, 'unready', ({ status }) => delete status!.conditions);
  expect(await clone('early', { from: 'unready' })).toMatchObject(rejected(422, 'is not ready'));
});
