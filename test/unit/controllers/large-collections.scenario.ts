import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { unlessMissing } from '../../../src/controllers/runtime/connection.ts';
import type { JsonObject, KubeObject } from '../../../src/machinery/api/object.ts';
import { builtins } from '../../../src/machinery/api/resource.ts';
import { forbidden } from '../../../src/machinery/status/status.ts';
import { isolateMemory } from '../../../src/util/memory-budget.ts';
import { beforeWriteOf, useTinyPages } from '../../support/tiny-pages.ts';
import { Cluster } from './support.ts';

const NAMESPACES = '/api/v1/namespaces';
const NAMESPACE = `${NAMESPACES}/big`;
const SECRETS = `${NAMESPACE}/secrets`;
const OWNERS = `${NAMESPACE}/configmaps`;
const SECRET_KEYS = '/registry/secrets/';
const COUNT = 30;
const HELD = { finalizers: ['example.com/hold'] };

let cluster: Cluster;

beforeEach(async () => {
  cluster = await Cluster.make();
  await cluster.api.create(NAMESPACES, { metadata: { name: 'big' } });
  await cluster.settle();
});
afterEach(() => expect(isolateMemory.usage.reserved).toBe(0));

/** Names run from `item-100`. */
async function fill(path: string, metadata: JsonObject = {}, rest: JsonObject = {}, count = COUNT): Promise<void> {
  for (let i = 0; i < count; i++)
    await cluster.api.create(path, { ...rest, metadata: { name: `item-${100 + i}`, ...metadata } });
  await cluster.settle();
}

async function ownerNamed(name: string, metadata: JsonObject = {}): Promise<JsonObject> {
  const { uid = '' } = (await cluster.api.create(OWNERS, { metadata: { name, ...metadata } })).metadata;
  return { ownerReferences: [{ apiVersion: 'v1', kind: 'ConfigMap', name, uid, blockOwnerDeletion: true }] };
}

const find = (path: string): Promise<KubeObject | undefined> => unlessMissing(cluster.api.get(path));

async function remove(path: string, options: JsonObject = {}): Promise<void> {
  await cluster.api.delete(path, options);
  await cluster.settle();
  // The grace period.
  if (path === NAMESPACE) await cluster.ring();
}

describe('garbage collection in pages', () => {
  test.each(['Background', 'Foreground', 'Orphan'])('%s reads each dependent twice', async (propagationPolicy) => {
    await fill(SECRETS, await ownerNamed('owner'));
    const reads = useTinyPages(cluster.keyspace);
    await remove(`${OWNERS}/owner`, { propagationPolicy });
    expect(reads.count(SECRET_KEYS)).toBe(2 * COUNT);
    expect(await cluster.names(SECRETS)).toHaveLength(propagationPolicy === 'Orphan' ? COUNT : 0);
    expect(await find(`${OWNERS}/owner`)).toBeUndefined();
    expect(await cluster.work()).toEqual([]);
  });

  test('releases a chain of waiting owners without a retry', async () => {
    await fill(SECRETS, await ownerNamed('child', await ownerNamed('owner')));
    useTinyPages(cluster.keyspace);
    await remove(`${OWNERS}/owner`, { propagationPolicy: 'Foreground' });
    expect(await cluster.names(OWNERS)).toEqual(['kube-root-ca.crt']);
    expect(await cluster.names(SECRETS)).toEqual([]);
  });

  test('orphans a dependent that appears behind the cursor', async () => {
    const owned = await ownerNamed('owner');
    await fill(SECRETS, owned);
    useTinyPages(cluster.keyspace);
    beforeWriteOf(cluster.keyspace, 'item-110', () =>
      cluster.api.create(SECRETS, { metadata: { name: 'a', ...owned } }),
    );
    await remove(`${OWNERS}/owner`, { propagationPolicy: 'Orphan' });
    await cluster.pass(60_000);
    expect(await find(`${OWNERS}/owner`)).toBeUndefined();
    expect(await cluster.names(SECRETS)).toHaveLength(COUNT + 1);
  });

  test('goes on after a rejected dependent and retries it', async () => {
    await fill(SECRETS, await ownerNamed('owner'));
    useTinyPages(cluster.keyspace);
    beforeWriteOf(cluster.keyspace, 'item-101', () =>
      Promise.reject(forbidden({ group: '', name: 'secrets' }, '', 'no')),
    );
    await remove(`${OWNERS}/owner`);
    expect(await cluster.names(SECRETS)).toEqual(['item-101']);
    await cluster.pass(60_000);
    expect(await cluster.names(SECRETS)).toEqual([]);
  });
});

describe('namespace deletion in pages', () => {
  test('can use deletecollection for every namespaced resource', () => {
    const resources = [...builtins.values()].flatMap((group) => [...group.values()]);
    const single = resources.filter(({ verbs }) => verbs.has('delete') && !verbs.has('deletecollection'));
    expect(single.map(({ resource }) => resource)).toEqual(['namespaces']);
  });

  test('reads each object once and survives compaction', async () => {
    await fill(SECRETS);
    const reads = useTinyPages(cluster.keyspace);
    beforeWriteOf(cluster.keyspace, 'item-110', () => cluster.keyspace.compact());
    await remove(NAMESPACE);
    expect(reads.count(SECRET_KEYS)).toBe(COUNT);
    expect(await find(NAMESPACE)).toBeUndefined();
  });

  test('lets a later item run after the current page', async () => {
    await fill(SECRETS);
    useTinyPages(cluster.keyspace);
    let accounts: string[] = [];
    beforeWriteOf(cluster.keyspace, 'item-105', () => cluster.api.create(NAMESPACES, { metadata: { name: 'new' } }));
    beforeWriteOf(cluster.keyspace, 'item-107', async () => {
      accounts = await cluster.names(`${NAMESPACES}/new/serviceaccounts`);
    });
    await remove(NAMESPACE);
    expect(accounts).toEqual(['default']);
  });

  test('continues from an alarm once fewer than 50 of its 500 steps are left', async () => {
    await fill(SECRETS, {}, {}, 520);
    const reads = useTinyPages(cluster.keyspace);
    await remove(NAMESPACE);
    // One step is for the deleted service account.
    expect(reads.count(SECRET_KEYS)).toBe(450);
    await cluster.ring();
    expect(reads.count(SECRET_KEYS)).toBe(520);
    expect(await find(NAMESPACE)).toBeUndefined();
  }, 60_000);

  test('reports what remains on all pages, and does not walk it again at once', async () => {
    await fill(SECRETS, HELD);
    const reads = useTinyPages(cluster.keyspace);
    await remove(NAMESPACE);
    await cluster.pass(5_000);
    await cluster.settle();
    expect(reads.count(SECRET_KEYS)).toBe(2 * COUNT);
    expect(JSON.stringify(await find(NAMESPACE))).toContain(`example.com/hold in ${COUNT} resource instances`);
  });

  test('stops when the name is reused', async () => {
    await fill(SECRETS);
    useTinyPages(cluster.keyspace);
    beforeWriteOf(cluster.keyspace, 'item-105', async () => {
      await cluster.api.update(`${NAMESPACE}/finalize`, { ...(await cluster.api.get(NAMESPACE)), spec: {} });
      await cluster.api.create(NAMESPACES, { metadata: { name: 'big' } });
      await cluster.api.create(SECRETS, { metadata: { name: 'new' } });
    });
    await remove(NAMESPACE);
    expect(await cluster.names(SECRETS)).toContain('new');
    expect((await find(NAMESPACE))?.status).toEqual({ phase: 'Active' });
  });
});

describe('definition deletion in pages', () => {
  const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
  const DEFINITION = `${DEFINITIONS}/parts.example.com`;
  const PARTS = '/apis/example.com/v1/namespaces/big/parts';
  const PART_KEYS = '/registry/example.com/';
  const PART = { apiVersion: 'example.com/v1', kind: 'Part' };

  beforeEach(async () => {
    const versions = [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }];
    const spec = { group: 'example.com', scope: 'Namespaced', names: { plural: 'parts', kind: 'Part' }, versions };
    await cluster.api.create(DEFINITIONS, { metadata: { name: 'parts.example.com' }, spec });
  });

  test('takes one page in the request and the rest in the loop', async () => {
    await fill(PARTS, {}, PART);
    const reads = useTinyPages(cluster.keyspace);
    await remove(DEFINITION);
    expect(reads.count(PART_KEYS)).toBe(1);
    await cluster.pass(5_000);
    expect(reads.count(PART_KEYS)).toBe(COUNT);
    expect(await find(DEFINITION)).toBeUndefined();
    expect(await cluster.work()).toEqual([]);
  });

  test('does not read the other objects when one loses its finalizer', async () => {
    await fill(PARTS, HELD, PART);
    await remove(DEFINITION);
    const names = await cluster.names(PARTS);
    const reads = useTinyPages(cluster.keyspace);
    for (const name of names) await cluster.api.mergePatch(`${PARTS}/${name}`, { metadata: { finalizers: null } });
    expect(reads.count(PART_KEYS)).toBe(COUNT);
    expect(await find(DEFINITION)).toBeUndefined();
  });
});

describe('quota recount in pages', () => {
  const PODS = `${NAMESPACE}/pods`;
  const QUOTA = `${NAMESPACE}/resourcequotas/quota`;
  const POD = { spec: { containers: [{ name: 'c', image: 'i', resources: { requests: { cpu: '100m' } } }] } };

  async function limit(hard: JsonObject): Promise<void> {
    await cluster.api.create(`${NAMESPACE}/resourcequotas`, { metadata: { name: 'quota' }, spec: { hard } });
    await cluster.settle();
  }

  test('sums all pages, and reads no object that it only counts', async () => {
    await fill(SECRETS);
    await fill(PODS, {}, POD);
    const reads = useTinyPages(cluster.keyspace);
    await limit({ secrets: '99', cpu: '9', services: '1' });
    expect((await find(QUOTA))?.status).toMatchObject({ used: { secrets: `${COUNT}`, cpu: '3', services: '0' } });
    expect([reads.count(SECRET_KEYS), reads.count('/registry/pods/')]).toEqual([0, COUNT]);
  });

  test('reads each pod once for a backlog of 2,000 rows', async () => {
    await fill(PODS, {}, POD);
    await limit({ cpu: '9' });
    const reads = useTinyPages(cluster.keyspace);
    const work = Array.from({ length: 2_000 }, () => ({ loop: 'resourcequota' as const, item: 'big' }));
    await cluster.keyspace.propose({ conditions: [], operations: [{ type: 'delete', key: '/none', work }] });
    cluster.evict();
    await cluster.settle();
    await cluster.pass(60_000);
    expect(reads.count('/registry/pods/')).toBe(COUNT);
    expect(await cluster.work()).toEqual([]);
  });

  test('puts a new limit in force although the count lost to a create', async () => {
    await fill(SECRETS);
    await limit({ secrets: '99' });
    useTinyPages(cluster.keyspace);
    await cluster.api.mergePatch(QUOTA, { spec: { hard: { secrets: '50' } } });
    beforeWriteOf(cluster.keyspace, '/quota', () => cluster.api.create(SECRETS, { metadata: { name: 'a' } }));
    await cluster.settle();
    expect((await find(QUOTA))?.status).toEqual({ hard: { secrets: '50' }, used: { secrets: `${COUNT + 1}` } });
  });
});

test('role aggregation reads every page', async () => {
  const ROLES = '/apis/rbac.authorization.k8s.io/v1/clusterroles';
  const rules = ['a', 'b'].map((name) => ({ verbs: ['get'], apiGroups: [''], resources: [name] }));
  for (const [i, rule] of rules.entries())
    await cluster.api.create(ROLES, { metadata: { name: `part-${i}`, labels: { part: 'yes' } }, rules: [rule] });
  const aggregationRule = { clusterRoleSelectors: [{ matchLabels: { part: 'yes' } }] };
  await cluster.api.create(ROLES, { metadata: { name: 'whole' }, aggregationRule });
  useTinyPages(cluster.keyspace);
  await cluster.settle();
  expect((await find(`${ROLES}/whole`))?.rules).toEqual(rules);
});
