import { beforeEach, expect, test, vi } from 'vitest';
import type { Keyspace } from '../../../../src/protocol/storage/keyspace.ts';
import { createPod, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { APPS, template, workloadCluster } from './support.ts';

const SET = `${APPS}/replicasets/web`;
const spec = (replicas: number) => ({ replicas, selector: { matchLabels: { app: 'web' } }, template: template() });

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster({ simulatedNodes: 2 });
  await cluster.pass(2_000);
});

/** Hides later changes of the ReplicaSet from unconfirmed reads, as a deposed leader would. */
async function freezeSet(endsWithQuorum: boolean): Promise<void> {
  const { keyspace } = cluster;
  const key = '/registry/replicasets/default/web';
  const [get, list] = [keyspace.get.bind(keyspace), keyspace.list.bind(keyspace)];
  const { records } = await get([key], { type: 'linearizable' });
  vi.spyOn(keyspace, 'get').mockImplementation(async (keys, consistency) => {
    const result = await get(keys, consistency);
    if (endsWithQuorum && keys[0] === key && consistency.type === 'linearizable') vi.restoreAllMocks();
    return keys[0] === key && consistency.type === 'notOlderThan' ? { ...result, records } : result;
  });
  vi.spyOn(keyspace, 'list').mockImplementation(async (request) => {
    const page = await list(request);
    if (!request.since?.valuesOf) return page;
    const others = page.records.filter((one) => one.key !== key);
    return { ...page, records: [...others, records[0]!], removed: page.removed?.filter((one) => one !== key) };
  });
}

test('a Deployment becomes available with three confirmed reads', async () => {
  await cluster.api.create(`${APPS}/deployments`, { metadata: { name: 'web' }, spec: spec(5) });
  const { keyspace } = cluster;
  const reads: string[] = [];
  const counted = <T>(type: string, read: T): T => {
    reads.push(type);
    return read;
  };
  const counting: Partial<Keyspace> = {
    get: (keys, consistency) => counted(consistency.type, keyspace.get(keys, consistency)),
    list: (request) => counted(request.consistency.type, keyspace.list(request)),
    propose: (batch) => keyspace.propose(batch),
  };
  cluster.connection.keyspace = counting as Keyspace;
  cluster.connection.outbox = {
    work: (limit, from) => counted(from ? 'notOlderThan' : 'confirmed outbox', keyspace.work(limit)),
  };
  cluster.evict();
  await cluster.settle();
  expect(reads.length).toBeGreaterThan(20);
  // The garbage collector looks for two owners, and the loops come to rest.
  const confirmed = reads.filter((type) => type !== 'notOlderThan' && type !== 'leader');
  expect(confirmed).toEqual(['linearizable', 'linearizable', 'confirmed outbox']);
  expect((await cluster.find(`${APPS}/deployments/web`)).status.availableReplicas).toBe(5);
});

test('no pod is deleted on an unconfirmed read', async () => {
  await cluster.api.create(`${APPS}/replicasets`, { metadata: { name: 'web' }, spec: spec(3) });
  await cluster.settle();
  const before = await cluster.names(PODS);
  await cluster.api.mergePatch(SET, { spec: { replicas: 0 } });
  await freezeSet(true);
  await cluster.api.mergePatch(SET, { spec: { replicas: 3 } });
  await cluster.settle();
  expect(cluster.calls.filter(({ method }) => method === 'DELETE')).toHaveLength(3);
  expect(await cluster.names(PODS)).toEqual(before);
  expect((await cluster.find(SET)).status.observedGeneration).toBe(3);
  expect(await cluster.events()).not.toContainEqual(expect.stringContaining('Delete'));
});

test('a pod that leaves its set during a scale-down is spared', async () => {
  await cluster.api.create(`${APPS}/replicasets`, { metadata: { name: 'web' }, spec: spec(1) });
  await cluster.settle();
  const [name] = await cluster.names(PODS);
  const propose = cluster.keyspace.propose.bind(cluster.keyspace);
  await cluster.api.mergePatch(SET, { spec: { replicas: 0 } });
  const spy = vi.spyOn(cluster.keyspace, 'propose').mockImplementation(async (batch, policy) => {
    if (batch.conditions.some(({ key }) => key.endsWith(name!))) {
      spy.mockRestore();
      await cluster.api.mergePatch(`${PODS}/${name}`, { metadata: { labels: { app: 'other' } } });
    }
    return propose(batch, policy);
  });
  await cluster.settle();
  const { metadata } = await cluster.find(`${PODS}/${name}`);
  expect([metadata.deletionTimestamp, metadata.ownerReferences]).toEqual([undefined, undefined]);
});

test('a scale-down spares the last pod if the other has gone unseen', async () => {
  await cluster.api.create(`${APPS}/replicasets`, { metadata: { name: 'web' }, spec: spec(2) });
  await cluster.settle();
  const names = await cluster.names(PODS);
  await cluster.api.mergePatch(SET, { spec: { replicas: 1 } });
  let chosen: string | undefined;
  cluster.intercept = ({ method, path }) => {
    if (method !== 'DELETE' || chosen !== undefined) return undefined;
    chosen = path.split('/').at(-1);
    return cluster.api.delete(`${PODS}/${names.find((name) => name !== chosen)}`, { gracePeriodSeconds: 0 });
  };
  await cluster.settle();
  await cluster.pass(2_000);
  expect(await cluster.names(PODS)).toEqual([chosen]);
});

test('a scale-down takes no confirmed read of the set or its pods', async () => {
  await cluster.api.create(`${APPS}/replicasets`, { metadata: { name: 'web' }, spec: spec(3) });
  await cluster.settle();
  await cluster.api.mergePatch(SET, { spec: { replicas: 1 } });
  using get = vi.spyOn(cluster.keyspace, 'get');
  await cluster.settle();
  const confirmed = get.mock.calls.flatMap(([keys, { type }]) => (type === 'linearizable' ? keys : []));
  expect(confirmed.filter((key) => /pods|replicasets/.test(key))).toEqual([]);
  expect(await cluster.names(PODS)).toHaveLength(1);
});

test('no pod is adopted on an unconfirmed read of its owner', async () => {
  await createPod(cluster, 'orphan', {}, { labels: { app: 'web' } });
  await cluster.settle();
  await cluster.api.create(`${APPS}/replicasets`, { metadata: { name: 'web' }, spec: spec(1) });
  await freezeSet(false);
  await cluster.api.delete(SET, {});
  await cluster.settle();
  expect((await cluster.find(`${PODS}/orphan`)).metadata.ownerReferences).toBeUndefined();
});

test('the loops do not rest on an unconfirmed read of the outbox', async () => {
  const work = cluster.keyspace.work.bind(cluster.keyspace);
  vi.spyOn(cluster.keyspace, 'work').mockImplementation(async (limit, from) => (from ? [] : work(limit)));
  await cluster.api.create(`${APPS}/replicasets`, { metadata: { name: 'web' }, spec: spec(2) });
  await cluster.settle();
  expect((await cluster.find(SET)).status.readyReplicas).toBe(2);
});
