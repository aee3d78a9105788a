import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { LOST_REPLICAS_ANNOTATION } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { startRun } from '../../../src/management/lifecycle/runs/supersession.ts';
import { shardsStatus } from '../../../src/management/settings/status.ts';
import { ifGivenUp } from '../../../src/management/shards/availability.ts';
import { closeShard } from '../../../src/management/shards/copy.ts';
import { nextShard, purgeAllShards } from '../../../src/management/shards/groups.ts';
import { reshard } from '../../../src/management/shards/reshard.ts';
import { shardsStep } from '../../../src/management/shards/step.ts';
import type { Entry } from '../../../src/management/snapshots/entries.ts';
import { ObjectReader } from '../../../src/management/snapshots/reader.ts';
import { enqueue } from '../../../src/protocol/services/controller-work.ts';
import { type Batch, UnavailableError } from '../../../src/protocol/storage/keyspace.ts';
import { allSteps } from '../../../src/util/steps.ts';
import { memoryDeployment } from '../../support/memory-deployment.ts';
import { runStep, type TestCluster } from '../../support/snapshots.ts';
import { bareCluster, beginOtherOperation, entry, limitStorage, namesIn, store, storeObject } from './bare-cluster.ts';

const deployment = await memoryDeployment();
const { storage } = deployment;
const DOWN = new UnavailableError('no quorum');

const lease = (name: string, bytes = 0): Entry =>
  entry(`coordination.k8s.io/v1/leases/${name}`, { spec: { holderIdentity: 'a'.repeat(bytes) } });

let cluster: TestCluster;
let uid: string;

beforeEach(async () => {
  vi.spyOn(console, 'error').mockReturnValue();
  cluster = await bareCluster(deployment);
  ({ uid } = cluster.tenant.ref);
  await store(cluster, lease('a'));
});

afterEach(() => {
  vi.restoreAllMocks();
  storage.intercept = undefined;
});

async function shard(resources: string[], stop?: () => Promise<unknown>): Promise<void> {
  await allSteps(reshard(cluster, resources, stop));
  await cluster.tenant.config();
}

/** By shard, the names of the objects that it stores. */
async function layout(): Promise<Record<string, string>> {
  const own = [...storage.shards].filter(([name]) => name.startsWith(uid));
  const entries = own.map(async ([name, keyspace]) => {
    const { records } = await keyspace.list({ prefix: '/registry/', limit: 0, consistency: { type: 'linearizable' } });
    return [name.split('/')[1] ?? 'main', records.map(({ key }) => key.split('/').at(-1)).join()];
  });
  return Object.fromEntries(await Promise.all(entries));
}

const eventLoss = async (): Promise<string | undefined> =>
  shardsStatus(cluster.tenant, await cluster.tenant.settings()).eventsLeftOut?.reason;

function fail(...shards: string[]): void {
  storage.intercept = (name) => shards.some((each) => name === uid + each) && Promise.reject(DOWN);
}

function apply(shards: string[]): ReturnType<typeof shardsStep> {
  cluster.cluster.spec.shards = shards as never;
  return runStep(() =>
    shardsStep(startRun(cluster)).then((result) => (result.isBlocked ? { isBlocked: true } : result)),
  );
}

it('a change stops the cluster, copies at later revisions, and erases the originals', async () => {
  const states: unknown[] = [];
  const before = storage.shards.get(uid)!.latestRevision();
  for (let count = 0; count < 50; count++) await store(cluster, lease('a'));
  storage.intercept = async (name, method, [batch]) => {
    const isCopy =
      method === 'propose' && (batch as Batch).operations.some((each) => 'key' in each && each.key === lease('a').key);
    if (isCopy && name.endsWith('/leases')) states.push((await cluster.tenant.settings())?.state);
  };
  await apply(['leases']);
  expect([states, await layout()]).toEqual([['suspended'], { main: '', leases: 'a' }]);
  expect(storage.shards.get(`${uid}/leases`)!.latestRevision()).toBeGreaterThan(before + 50);
  await apply([]);
  expect(await layout()).toEqual({ main: 'a' });
});

it('a change does not stop a cluster that cannot be compacted', async () => {
  storage.intercept = (_, method, [batch]) =>
    method === 'propose' && (batch as Batch).operations.some(({ type }) => type === 'compact') && Promise.reject(DOWN);
  const stop = vi.fn(async () => undefined);
  await expect(shard(['leases'], stop)).rejects.toBe(DOWN);
  expect([stop.mock.calls, await layout()]).toEqual([[], { main: 'a' }]);
});

it("a change keeps a retired shard's pending work", async () => {
  await shard(['leases']);
  const work = { loop: 'cluster', item: 'pending' } as const;
  await storage.shards.get(`${uid}/leases`)!.propose({ conditions: [], operations: [enqueue([work])] });
  await shard([]);
  expect(await storage.shards.get(uid)!.work(100)).toContainEqual(expect.objectContaining(work));
});

it('a change waits for another operation', async () => {
  await beginOtherOperation(cluster);
  expect([await apply(['leases']), await layout()]).toEqual([{ isBlocked: true }, { main: 'a' }]);
});

it('a change revives no object that the target has from earlier', async () => {
  await shard(['leases']);
  const { key, value, meta } = lease('deleted');
  await storage.shards.get(uid)!.propose({ conditions: [], operations: [{ type: 'put', key, value, meta }] });
  await shard([]);
  expect((await layout()).main).toBe('a');
});

it('a change closes the source to a write that is under way', async () => {
  await shard(['leases']);
  const order: string[] = [];
  storage.intercept = (name, method, [request]) => {
    if (name !== `${uid}/leases`) return;
    if (method === 'list') order.push('read');
    else if (
      method === 'propose' &&
      (request as Batch).operations.some((each) => 'advanceTo' in each && each.advanceTo === 1)
    )
      order.push('close');
  };
  await shard([], async () => order.push('stop'));
  expect(order.slice(order.indexOf('stop'), order.indexOf('stop') + 3)).toEqual(['stop', 'close', 'read']);
});

it('leases that do not fit prevent a change, and events that do not fit are left out', async () => {
  await shard(['events', 'leases']);
  const events = [...'xyz'].map((name) => entry(`v1/events/${name}`, { message: 'a'.repeat(2_000) }));
  await store(cluster, ...events);
  await store(cluster, ...[...'bcd'].map((name) => lease(name, 2_000)));
  await limitStorage(cluster, 3_000);
  const stop = vi.fn(async () => undefined);
  await expect(shard([], stop)).rejects.toThrow('the leases do not fit');
  expect(stop).not.toHaveBeenCalled();
  expect(await eventLoss()).toBeUndefined();
  await shard(['leases']);
  expect(await layout()).toMatchObject({ main: '', leases: 'a,b,c,d' });
  expect(await eventLoss()).toContain('storage limit');
});

it('the events of a shard that is given up are reported as left out', async () => {
  await shard(['events']);
  fail('/events');
  await shard([]);
  expect(await eventLoss()).toContain('does not respond');
});

it('a shard is given up only if it alone keeps failing, and holds only events or was abandoned', async () => {
  await shard(['events', 'leases']);
  const [events, leases] = (await cluster.tenant.settings())!.shards!;
  await expect(ifGivenUp(cluster, events!)(DOWN)).rejects.toBe(DOWN);
  fail('', '/events');
  await expect(ifGivenUp(cluster, events!)(DOWN)).rejects.toBe(DOWN);
  fail('/events');
  expect(String(await cluster.save())).toContain('"omitted":["events"]');
  fail('/leases');
  await expect(cluster.save()).rejects.toThrow('gunwale replicas abandon');
  await expect(shard([])).rejects.toThrow('gunwale replicas abandon');
  cluster.cluster.metadata.annotations = { [LOST_REPLICAS_ANNOTATION]: 'leases/1,leases/2' };
  await expect(ifGivenUp(cluster, leases!)(DOWN)).resolves.toBeUndefined();
});

it('a snapshot fails if a shard is retired while it is read', async () => {
  await shard(['events']);
  const reader = await ObjectReader.of(cluster.tenant, async () => undefined);
  await reader.nextPage(() => undefined);
  await shard([]);
  await expect(reader.nextPage(() => undefined)).rejects.toThrow('while it was being read');
  expect([...reader.omitted]).toEqual([]);
});

it('the old objects of a shard that a restore has given up do not return', async () => {
  const file = await cluster.save();
  await shard(['events']);
  await store(cluster, entry('v1/events/old'));
  cluster.cluster.spec.shards = ['events'];
  await storeObject(cluster);
  await cluster.upload(file);
  fail('/events');
  await cluster.reconcile();
  storage.intercept = undefined;
  await cluster.tenant.config();
  expect([await namesIn(cluster, '/registry/events/'), (await cluster.tenant.settings())?.state]).toEqual([
    [],
    undefined,
  ]);
});

it('a group that may exist is neither founded again nor left behind by a deletion', async () => {
  await shard(['leases']);
  const { ref } = cluster.tenant;
  const look = vi.spyOn(deployment.sideGroups, 'look').mockResolvedValue({ state: 'unused', unreachable: [1, 2] });
  await expect(nextShard(cluster, ref, 'events', [])).rejects.toThrow('replicas 1, 2 of the new shard');
  await expect(purgeAllShards(deployment, cluster.cluster, ref)).rejects.toThrow('does not respond');
  look.mockRestore();
  await purgeAllShards(deployment, cluster.cluster, ref);
  expect(await layout()).toEqual({ main: '' });
});

it('a group that is founded after the deletion of its cluster is erased', async () => {
  const { found } = deployment.sideGroups;
  vi.spyOn(deployment.sideGroups, 'found').mockImplementation(async (ref) => {
    await deployment.purge(cluster.tenant.ref);
    return found(ref);
  });
  await expect(shard(['leases'])).rejects.toThrow('has been deleted');
  expect(await layout()).toEqual({});
});

it('a change is withdrawn if its new group keeps failing, but not after a single failure', async () => {
  const failAfterStop = (failures: number) => async (): Promise<void> => {
    storage.intercept = (name) => name === `${uid}/leases` && failures-- > 0 && Promise.reject(DOWN);
  };
  await expect(shard(['leases'], failAfterStop(1))).rejects.toBe(DOWN);
  expect((await cluster.tenant.settings())?.resharding).toMatchObject({ to: [{ name: 'leases' }] });
  await expect(shard(['leases'], failAfterStop(Infinity))).rejects.toBe(DOWN);
  const { resharding, retiredShards } = (await cluster.tenant.settings())!;
  expect([resharding, retiredShards, (await layout()).main]).toMatchObject([undefined, [{ name: 'leases' }], 'a']);
  await shard(['leases']);
  expect(await layout()).toMatchObject({ main: '', 'leases-2': 'a' });
});

it('a change is not withdrawn for the failure of a shard that it keeps', async () => {
  await shard(['leases']);
  const stop = async (): Promise<never> => {
    fail('/leases');
    throw DOWN;
  };
  await expect(shard(['events', 'leases'], stop)).rejects.toBe(DOWN);
  expect((await cluster.tenant.settings())?.resharding?.to).toHaveLength(2);
  expect((await layout()).leases).toBe('a');
});

it('closing a shard stops after ten changes of policy', async () => {
  const view = cluster.tenant.view();
  const propose = vi.fn(async () => {
    if (propose.mock.calls.length > 100) throw new Error('no bound');
    return { ok: false, policyMoved: true, policyRevision: 1 } as const;
  });
  const tenant = { view: () => ({ ...view, records: { ...view.records, propose } }) };
  await expect(closeShard(tenant as never, '/registry/leases/')).rejects.toThrow('policy keeps changing');
  expect(propose).toHaveBeenCalledTimes(10);
});
