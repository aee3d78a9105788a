/** Work that began before a restore has no effect after it. */

import { afterEach, describe, expect, it, vi } from 'vitest';
import { MeteredConnection } from '../../../../durable-objects/control-loops/run-connection.ts';
import { ConnectionQueue } from '../../../../src/apiserver/outbound/connection-queue.ts';
import { currentPolicy } from '../../../../src/apiserver/policy/bundle.ts';
import { ApiClient } from '../../../../src/controllers/runtime/connection.ts';
import { Store as ControllerStore } from '../../../../src/controllers/runtime/store.ts';
import { loopConnection } from '../../../../src/deployment/objects.ts';
import { ShardedKeyspace } from '../../../../src/keyspace/layers/sharded.ts';
import { unknownFloor } from '../../../../src/keyspace/layers/side-shard.ts';
import { partsOf } from '../../../../src/keyspace/shared/view.ts';
import { RestoreRecord } from '../../../../src/management/snapshots/restore-record.ts';
import { EpochEndedError } from '../../../../src/protocol/storage/epoch.ts';
import { PLAIN_META, type Store } from '../../../../src/protocol/storage/keyspace.ts';
import { isolateMemory } from '../../../../src/util/memory-budget.ts';
import { MemoryStorage, memoryDeployment } from '../../../support/memory-deployment.ts';
import { CORE, hold, TestCluster } from '../../../support/snapshots.ts';
import { viewOf } from '../../../support/view.ts';
import { Host } from '../../controllers/hosted.ts';
import { adminToken } from '../lifecycle/support.ts';

vi.mock('../../../../src/apiserver/policy/bundle.ts', { spy: true });

const NAMESPACE = '/api/v1/namespaces/team';
const POD = { metadata: { name: 'a' }, spec: { containers: [{ name: 'a', image: 'a' }] } };
const named = (name: string): object => ({ metadata: { name } });

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

function send({ deployment, tenant }: TestCluster, method: string, path: string, object?: object): Promise<Response> {
  const body = object && JSON.stringify(object);
  const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
  const headers = { authorization: 'Bearer t', 'content-type': type, 'content-length': String(body?.length ?? 0) };
  return deployment.fetch(new Request(`https://test/clusters/${tenant.ref.name}${path}`, { method, headers, body }));
}

async function expectCancelled(response: Response): Promise<void> {
  expect(await response.json()).toMatchObject({ code: 503, message: expect.stringContaining('restored or recovered') });
  expect(response.headers.get('retry-after')).toBeNull();
}

describe("a client's request", () => {
  const start = async (): Promise<{ cluster: TestCluster; file: Buffer; storage: MemoryStorage }> => {
    const cluster = await TestCluster.create(await memoryDeployment(), { ...adminToken('t') });
    for (const name of 'abc') await cluster.api(`${CORE}/configmaps`, named(name));
    await cluster.api(`${CORE}/services`, { ...named('a'), spec: { ports: [{ port: 80 }] } });
    // With a finalizer, deleting the Service takes a second write.
    await cluster.api(`${CORE}/endpoints`, { metadata: { name: 'a', finalizers: ['a.io/b'] } });
    return { cluster, file: await cluster.save(), storage: cluster.deployment.storage };
  };

  it.each([
    ['POST', `${CORE}/configmaps`, named('new'), 1],
    ['POST', '/apis/rbac.authorization.k8s.io/v1/clusterroles', named('new'), 1],
    ['PUT', `${CORE}/configmaps/a`, { ...named('a'), data: { a: 'b' } }, 1],
    ['PATCH', `${CORE}/configmaps/a`, { data: { a: 'b' } }, 1],
    ['DELETE', `${CORE}/configmaps/a`, undefined, 1],
    ['DELETE', `${CORE}/configmaps`, undefined, 1],
    ['DELETE', `${CORE}/configmaps`, undefined, 3],
  ])('is cancelled: %s %s %j at write %i', async (method, path, body, nth) => {
    const { cluster, file, storage } = await start();
    const saved = await cluster.records();
    const release = await hold(storage, cluster.tenant.ref.uid, nth, () => send(cluster, method, path, body));
    await cluster.restore(file);
    await expectCancelled(await release!());
    expect(await cluster.records()).toEqual(saved);
  });

  it('makes no further write after one that committed', async () => {
    const { cluster, file, storage } = await start();
    const saved = await cluster.records();
    const release = await hold(storage, cluster.tenant.ref.uid, 2, () => send(cluster, 'DELETE', `${CORE}/services/a`));
    await cluster.restore(file);
    await release!();
    expect(await cluster.records()).toEqual(saved);
  });

  it('is also cancelled while the restore runs, and one that arrives then is refused', async () => {
    const { cluster, file, storage } = await start();
    const { uid } = cluster.tenant.ref;
    const create = (): Promise<Response> => send(cluster, 'POST', `${CORE}/configmaps`, named('new'));
    await cluster.upload(file);
    const release = await hold(storage, uid, 1, create);
    const finish = await hold(storage, uid, 5, () => cluster.reconcile());
    await expectCancelled(await release!());
    expect(await (await create()).text()).toContain('is being restored');
    await finish!();
  });

  it('is served if it only began with the cached settings of an earlier epoch', async () => {
    const { cluster, file, storage } = await start();
    const { uid } = cluster.tenant.ref;
    const stale = await currentPolicy(uid, cluster.tenant.view());
    const bundle = await import('../../../../src/apiserver/policy/bundle.ts');
    const note = vi.spyOn(bundle, 'notePolicyRevision').mockReturnValue();
    await cluster.restore(file);
    note.mockRestore();
    expect(await bundle.policyFor(uid, viewOf(storage.keyspace(uid)))).toBe(stale);
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 1 });
    expect((await send(cluster, 'POST', `${CORE}/configmaps`, named('new'))).status).toBe(201);
  });
});

it('a namespace deletion that a restore interrupts at any write deletes nothing afterwards', async () => {
  const host = await Host.start();
  const { deployment } = host.management;
  const loops = await host.create('a', {});
  const cluster = new TestCluster(deployment, (await deployment.find('a'))!);
  await cluster.api('/api/v1/namespaces', named('team'));
  await loops.run(60_000);
  await cluster.api(`${NAMESPACE}/pods`, POD);
  for (const kind of ['secrets', 'configmaps']) await cluster.api(`${NAMESPACE}/${kind}`, named('a'));
  await loops.run(60_000);
  const [file, saved] = [await cluster.save(), await cluster.records()];
  vi.spyOn(console, 'error').mockReturnValue();
  let nth = 1;
  for (; ; nth++) {
    await loops.api.delete(NAMESPACE, {});
    const release = await hold(deployment.storage, cluster.tenant.ref.uid, nth, () => loops.run(6_000));
    if (release === undefined) break;
    await cluster.restore(file);
    await release();
    await loops.run(60_000);
    expect(await cluster.records(), `at write ${nth}`).toEqual(saved);
    expect(await loops.outbox()).toEqual([]);
  }
  expect(nth).toBeGreaterThan(5);
}, 60_000);

const SHARDS = [{ name: 'volatile', resources: ['events', 'leases'], replicas: [1] }];
const SIDE = 'two/volatile';

class TwoShards extends MemoryStorage {
  readonly #floor = unknownFloor();

  override keyspace(uid: string, create?: boolean): Store {
    if (uid !== 'two') return super.keyspace(uid, create);
    const open = (name: string): Store => super.keyspace(name === 'main' ? uid : SIDE, true);
    return new ShardedKeyspace(SHARDS, (name) => ({ view: partsOf(open(name)), floor: this.#floor }));
  }
}

describe('with two shards', () => {
  const leases = (namespace: string): string => `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;
  const start = async () => {
    const tenant = { uid: 'two', name: 'default', replicas: [1], shards: SHARDS };
    const storage = new TwoShards();
    const deployment = await memoryDeployment(
      { GUNWALE_CONFIG: JSON.stringify({ tenant, ...adminToken('t') }) },
      storage,
    );
    const cluster = new TestCluster(deployment, (await deployment.find('default'))!);
    await send(cluster, 'POST', '/api/v1/namespaces', named('team'));
    await cluster.api(leases('team'), named('old'));
    const file = await cluster.save();
    const finalize = async (): Promise<Response> => {
      const namespace = (await (await send(cluster, 'DELETE', NAMESPACE)).json()) as object;
      return send(cluster, 'PUT', `${NAMESPACE}/finalize`, { ...namespace, spec: { finalizers: [] } });
    };
    const fences = async (): Promise<number> => {
      const request = { prefix: '/shard/closed-namespaces/', limit: 0, consistency: { type: 'any' } } as const;
      return (await storage.keyspace(SIDE).list(request)).records.length;
    };
    return { cluster, storage, file, finalize, fences };
  };

  it('a restore sets no fences', async () => {
    const { cluster, file, fences } = await start();
    await cluster.restore(file);
    expect(await fences()).toBe(0);
    expect((await send(cluster, 'POST', leases('kube-node-lease'), named('new'))).status).toBe(201);
  });

  it('a namespace that was deleted before a restore takes Leases after it', async () => {
    const { cluster, file, finalize, fences } = await start();
    await finalize();
    expect(await fences()).toBe(1);
    await cluster.restore(file);
    expect((await send(cluster, 'POST', leases('team'), named('new'))).status).toBe(201);
    expect(await fences()).toBe(0);
  });

  it.each([1, 2])("write %i of a namespace's removal does not reach the restored second shard", async (nth) => {
    const { cluster, storage, file, finalize } = await start();
    const saved = await cluster.records();
    const release = await hold(storage, SIDE, nth, finalize);
    await cluster.restore(file);
    await expectCancelled(await release!());
    expect(await cluster.records()).toEqual(saved);
  });

  it('a late write of a run that another has overtaken changes nothing', async () => {
    const { cluster, storage, file } = await start();
    // The two runs are in different isolates.
    vi.spyOn(isolateMemory, 'reserve').mockImplementation(async () => isolateMemory.charge(0, 'page'));
    let nth = 1;
    for (; ; nth++) {
      await cluster.upload(file);
      const release = await hold(storage, SIDE, nth, () => cluster.reconcile().catch(() => undefined));
      if (release === undefined) break;
      await cluster.reconcile();
      await send(cluster, 'PATCH', `${leases('team')}/old`, { spec: { holderIdentity: 'new' } });
      const served = await cluster.records();
      await release();
      expect(await cluster.records(), `at write ${nth}`).toEqual(served);
    }
    expect(nth).toBeGreaterThan(3);
  }, 60_000);

  it('a late write changes nothing between the end in main and its arrival in the second shard', async () => {
    const { cluster, storage, file } = await start();
    vi.spyOn(isolateMemory, 'reserve').mockImplementation(async () => isolateMemory.charge(0, 'page'));
    const lease = async () =>
      (await storage.keyspace(SIDE).get(['/registry/leases/team/old'], { type: 'linearizable' })).records[0]!
        .modRevision;
    let nth = 1;
    for (; ; nth++) {
      let atEnd: number | undefined;
      await cluster.upload(file);
      const release = await hold(storage, SIDE, nth, () => cluster.reconcile().catch(() => undefined));
      if (release === undefined) break;
      storage.intercept = (uid, method) => {
        if (uid !== SIDE || method !== 'propose') return undefined;
        return RestoreRecord.read(cluster.tenant).then(async (record) => {
          if (record?.value.phase !== 'Done') return;
          storage.intercept = undefined;
          atEnd = await lease();
          await release();
        });
      };
      await cluster.reconcile();
      storage.intercept = undefined;
      atEnd ??= await lease();
      await release();
      expect(await lease(), `at write ${nth}`).toBe(atEnd);
    }
    expect(nth).toBeGreaterThan(3);
  }, 60_000);

  it.each(['two', SIDE])("the loops' own write to shard %s is refused", async (shard) => {
    const { cluster, storage, file } = await start();
    const connection = loopConnection(cluster.deployment, cluster.tenant.ref.uid);
    await connection.outbox.work(1);
    const loops = new MeteredConnection(connection, {
      epoch: await connection.refresh!(),
      account: { charge: () => undefined, allowsWrite: () => true },
      notes: () => undefined,
      peers: new ConnectionQueue(),
      shared: { store: new ControllerStore(() => connection.keyspace) },
    } as never);
    const key = shard === SIDE ? '/registry/leases/team/late' : '/late';
    const operations = [{ type: 'put', key, value: new Uint8Array(), meta: PLAIN_META } as const];
    const release = await hold(storage, shard, 1, () => loops.keyspace.propose({ conditions: [], operations }));
    await cluster.restore(file);
    await expect(release!()).rejects.toThrow(EpochEndedError);
    await expect(new ApiClient(loops).delete(NAMESPACE, {})).rejects.toThrow('restored or recovered');
    expect((await cluster.tenant.keyspace().get([key], { type: 'linearizable' })).records).toEqual([undefined]);
  });
});
