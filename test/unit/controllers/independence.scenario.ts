/** The properties of the work queue, seen through the controllers that use it. */
import { describe, expect, it } from 'vitest';
import { PODS } from './objects.ts';
import { type Call, Cluster } from './support.ts';
import { APPS, items, setReady, template, workloadCluster } from './workloads/support.ts';

const JOBS = '/apis/batch/v1/namespaces/default/jobs';
const [MINUTE, HOUR] = [60_000, 3_600_000];

const createsPod = ({ method, path }: Call) => method === 'POST' && path === PODS;
const attempts = (cluster: Cluster) => cluster.calls.splice(0).filter(createsPod).length;
const replicaSet = (cluster: Cluster, name: string, replicas = 1) =>
  cluster.api.create(`${APPS}/replicasets`, {
    metadata: { name },
    spec: { replicas, selector: { matchLabels: { name } }, template: template({ name }) },
  });
const rejectPods = (cluster: Cluster) => {
  cluster.intercept = (call) => (createsPod(call) ? `denied pod ${cluster.calls.length}` : undefined);
};

/** Returns the number of alarms. The object hibernates before each. */
async function hibernate(cluster: Cluster, milliseconds: number): Promise<number> {
  const end = cluster.connection.now().getTime() + milliseconds;
  let alarms = 0;
  for (; cluster.alarm !== undefined && cluster.alarm <= end; alarms++) {
    cluster.evict();
    await cluster.ring();
  }
  cluster.outage(end - cluster.connection.now().getTime());
  return alarms;
}

describe('a slow item', () => {
  it.each([1, 20])('holds up no other, also of its own controller (%i of them)', async (count) => {
    const cluster = await workloadCluster();
    const webhook = Promise.withResolvers<void>();
    cluster.intercept = (call) => (createsPod(call) && call.body.includes('slow') ? webhook.promise : undefined);
    for (let i = 0; i < count; i++) await replicaSet(cluster, `slow-${i}`);
    await replicaSet(cluster, 'quick');
    await cluster.settle();
    await cluster.pass(1);
    expect(await cluster.names(PODS)).toEqual([expect.stringContaining('quick-')]);

    await cluster.api.mergePatch(`${APPS}/replicasets/slow-0`, { spec: { replicas: 2 } });
    await cluster.settle();
    expect(attempts(cluster)).toBe(count + 1);
    webhook.resolve();
    await expect.poll(() => cluster.pass(1_000).then(() => cluster.work()), { timeout: 30_000 }).toEqual([]);
    expect(await cluster.names(PODS)).toHaveLength(count + 2);
  });
});

describe('events', () => {
  it.each([
    ['hang', () => new Promise(() => undefined)],
    ['are rejected', () => 'no events'],
  ])('that %s stop no write', async (_, verdict) => {
    const cluster = await workloadCluster();
    cluster.intercept = ({ path }) => (path.includes('/events') ? verdict() : undefined);
    await replicaSet(cluster, 'web', 3);
    const settled = cluster.settle();
    await expect.poll(() => cluster.pass(100).then(() => cluster.mainWork()), { timeout: 30_000 }).toEqual([]);
    cluster.outage(1_000);
    await settled;
    expect((await cluster.find(`${APPS}/replicasets/web`)).status.replicas).toBe(3);
  });
});

it('records a burst of 25 events about one object, and then one in five minutes', async () => {
  const cluster = await workloadCluster();
  await replicaSet(cluster, 'web', 0);
  const createdAfter = async (replicas: number) => {
    await cluster.api.mergePatch(`${APPS}/replicasets/web`, { spec: { replicas } });
    await cluster.settle();
    return (await cluster.events()).filter((event) => event.startsWith('SuccessfulCreate')).length;
  };
  expect([await createdAfter(10), await createdAfter(20), await createdAfter(30)]).toEqual([10, 20, 25]);
  await cluster.pass(5 * MINUTE);
  expect(await createdAfter(33)).toBe(26);
});

describe('backoff', () => {
  it('grows whatever the error says, and survives hibernation', async () => {
    const cluster = await workloadCluster();
    rejectPods(cluster);
    await replicaSet(cluster, 'web');
    await cluster.settle();
    await hibernate(cluster, 45_000);
    attempts(cluster);
    await hibernate(cluster, 30_000);
    expect(attempts(cluster)).toBe(1);
  });

  it('is not raised by wakes, and is reset by success', async () => {
    const cluster = await workloadCluster();
    await replicaSet(cluster, 'web', 10);
    await cluster.settle();
    const scale = (replicas: number) => cluster.api.mergePatch(`${APPS}/replicasets/web`, { spec: { replicas } });
    const recoversWithin = async (milliseconds: number, pods: number) => {
      cluster.intercept = undefined;
      await cluster.pass(milliseconds);
      expect(await items(cluster, PODS)).toHaveLength(pods);
    };
    rejectPods(cluster);
    await scale(11);
    for (const name of await cluster.names(PODS)) await setReady(cluster, name).then(() => cluster.settle());
    await recoversWithin(1_000, 11);

    rejectPods(cluster);
    await scale(12).then(() => cluster.settle());
    await cluster.pass(HOUR);
    await scale(11).then(() => cluster.settle());
    await scale(12).then(() => cluster.settle());
    await recoversWithin(1_000, 12);
  });

  it("of a Job ends at upstream's minute, except in a cluster that nobody uses", async () => {
    const cluster = await workloadCluster();
    rejectPods(cluster);
    const spec = { template: template({}, { restartPolicy: 'Never' }) };
    await cluster.api.create(JOBS, { metadata: { name: 'job' }, spec });
    await cluster.settle();
    await hibernate(cluster, 2 * MINUTE);
    expect(await hibernate(cluster, 5 * MINUTE)).toBe(5);
    await hibernate(cluster, HOUR);
    expect(await hibernate(cluster, 10_000_000)).toBe(10);

    // A new leader notifies the loops whenever they wake the cluster.
    await cluster.ring().then(() => cluster.settle());
    expect(await hibernate(cluster, 5 * MINUTE)).toBe(0);

    await cluster.ring();
    cluster.intercept = undefined;
    await cluster.api.create('/api/v1/namespaces', { metadata: { name: 'in-use' } });
    await cluster.settle();
    await hibernate(cluster, MINUTE);
    expect(await items(cluster, PODS)).toHaveLength(1);
  });

  it('does not hold back a change that arrives during hibernation', async () => {
    const cluster = await workloadCluster();
    rejectPods(cluster);
    for (const name of ['a', 'b']) await replicaSet(cluster, name);
    await cluster.settle();
    await hibernate(cluster, HOUR);
    attempts(cluster);
    await cluster.api.mergePatch(`${APPS}/replicasets/a`, { spec: { replicas: 2 } });
    await cluster.settle();
    expect(attempts(cluster)).toBe(1);
  });
});

describe('a deletion that waits for a finalizer', () => {
  const NAMESPACES = '/api/v1/namespaces';
  const held = { name: 'held', finalizers: ['example.com/hold'] };

  async function namespaces(cluster: Cluster): Promise<[waiting: string, blocker: string]> {
    for (const name of ['a', 'b', 'c']) {
      await cluster.api.create(NAMESPACES, { metadata: { name } });
      await cluster.api.create(`${NAMESPACES}/${name}/configmaps`, { metadata: held });
      await cluster.api.delete(`${NAMESPACES}/${name}`, {});
      await cluster.settle();
      await cluster.pass(77_000);
    }
    return [`${NAMESPACES}/a`, `${NAMESPACES}/a/configmaps/held`];
  }

  async function owner(cluster: Cluster): Promise<[waiting: string, blocker: string]> {
    const maps = `${NAMESPACES}/default/configmaps`;
    const { uid } = (await cluster.api.create(maps, { metadata: { name: 'owner' } })).metadata;
    const ownerReferences = [{ apiVersion: 'v1', kind: 'ConfigMap', name: 'owner', uid, blockOwnerDeletion: true }];
    await cluster.api.create(maps, { metadata: { ...held, ownerReferences } });
    await cluster.api.delete(`${maps}/owner`, { propagationPolicy: 'Foreground' });
    await cluster.settle();
    return [`${maps}/owner`, `${maps}/held`];
  }

  it.each([namespaces, owner])('wakes the cluster rarely, and ends with the finalizer: %o', async (block) => {
    const cluster = await Cluster.make();
    const [waiting, blocker] = await block(cluster);
    await hibernate(cluster, HOUR);
    expect(await hibernate(cluster, 10_000_000)).toBe(10);

    const rows = (await cluster.work()).length;
    await cluster.api.mergePatch(blocker, { metadata: { finalizers: null } });
    // Only new work makes the leader notify the loops.
    expect((await cluster.work()).length).toBeGreaterThan(rows);
    await cluster.settle();
    expect(await cluster.find(waiting)).toBeUndefined();
  });
});
