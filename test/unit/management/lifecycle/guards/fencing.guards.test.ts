/** A run that continues after its successor changes nothing, and a cluster has one operation at a time. */
import { describe, expect, test, vi } from 'vitest';
import { CLUSTERS_PATH } from '../../../../../src/apiserver/tenants/cluster-resource.ts';
import type { Tenant } from '../../../../../src/apiserver/tenants/tenant.ts';
import { GuardedRecord } from '../../../../../src/management/guarded-record.ts';
import { releaseFinalizers } from '../../../../../src/management/lifecycle/guards/finalizers.ts';
import { callSystem, initialRef, retryOnConflict } from '../../../../../src/management/lifecycle/objects.ts';
import { reconcileHere, reportFailure } from '../../../../../src/management/lifecycle/runs/reconcile.ts';
import {
  publishUnlessSuperseded,
  requireLatestSpec,
  startRun,
} from '../../../../../src/management/lifecycle/runs/supersession.ts';
import {
  RECONCILED,
  reportRun,
  reportSize,
  unmet,
  updateStatus,
} from '../../../../../src/management/lifecycle/status.ts';
import {
  ENCRYPTION_KEY,
  operationConflict,
  operationInProgress,
  REBUILD_KEY,
  RESTORE_KEY,
} from '../../../../../src/management/operation-state.ts';
import { imposeLimits } from '../../../../../src/management/quotas/operator-limits.ts';
import { betweenOperations, Run, repeatIfSuperseded, startOperation } from '../../../../../src/management/run.ts';
import { putJson, readJson } from '../../../../../src/protocol/storage/json-record.ts';
import { LAYOUT_KEY } from '../../../../../src/protocol/storage/layout.ts';
import { OPERATION_KEY, SupersededError } from '../../../../../src/protocol/storage/operation-record.ts';
import { MemoryDeployment } from '../../../../support/memory-deployment.ts';
import { memoryKeyspace } from '../../../../support/memory-keyspace.ts';
import { adminToken } from '../support.ts';
import { SharedDeployment } from './shared-deployment.ts';
import { rejected, storeUnchecked } from './support.ts';

const d = await SharedDeployment.start();
const { m } = d;
const { deployment } = m;
const KEY = '/gunwale/test';
const ROTATING = putJson(ENCRYPTION_KEY, { phase: 'rewrite' });

/** It has only settings. */
async function bareTenant(): Promise<Tenant> {
  const tenant = deployment.open(
    initialRef({ ...(await d.read('live')), metadata: { name: 'a', uid: crypto.randomUUID() } }),
  );
  await tenant.updateSettings((stored) => stored);
  return tenant;
}

const store = (tenant: Tenant, ...operations: ReturnType<typeof putJson>[]): Promise<unknown> =>
  tenant.keyspace().propose({ conditions: [], operations });
const write = (tenant: Tenant, writer: string, key = KEY): Promise<unknown> => store(tenant, putJson(key, { writer }));
const writerOf = async (tenant: Tenant, key = KEY): Promise<string | undefined> =>
  (await readJson<{ writer: string }>(tenant.keyspace(), key))?.value.writer;
const specOf = (generation: number, isLatest = false) => ({ generation, isLatest: async () => isLatest });

describe('a run', () => {
  test('cannot write after its successor', async () => {
    const tenant = await bareTenant();
    const [first, second] = [new Run(tenant), new Run(tenant)];
    await write(first.tenant, 'first');
    await first.confirm();
    await write(second.tenant, 'second');
    await expect(write(first.tenant, 'late')).rejects.toThrow(SupersededError);
    await expect(first.tenant.updateSettings((stored) => ({ ...stored, limits: { watches: 1 } }))).rejects.toThrow(
      SupersededError,
    );
    await expect(first.confirm()).rejects.toThrow(SupersededError);
    expect(await writerOf(tenant)).toBe('second');
  });

  test('cannot take over with what it read before its successor wrote', async () => {
    const tenant = await bareTenant();
    const first = new Run(tenant);
    await writerOf(first.tenant);
    await write(new Run(tenant).tenant, 'second');
    await expect(first.number()).rejects.toThrow(SupersededError);
  });

  test('for a new spec fences the earlier ones as soon as it reads', async () => {
    const tenant = await bareTenant();
    const first = new Run(tenant, specOf(1));
    await write(first.tenant, 'first');
    await writerOf(new Run(tenant, specOf(2)).tenant);
    await expect(write(first.tenant, 'late')).rejects.toThrow(SupersededError);
  });

  test('for an earlier spec cannot start, unless system was restored', async () => {
    const tenant = await bareTenant();
    await write(new Run(tenant, specOf(3)).tenant, 'latest');
    await expect(write(new Run(tenant, specOf(2)).tenant, 'late')).rejects.toThrow(SupersededError);
    await write(new Run(tenant, specOf(2, true)).tenant, 'restored');
    expect(await writerOf(tenant)).toBe('restored');
  });

  test('continues a paused job only if no other has come in between', async () => {
    const tenant = await bareTenant();
    const [first, second, third] = [new Run(tenant), new Run(tenant), new Run(tenant)];
    for (const run of [first, second, third]) await run.number();
    expect([second.follows(first), third.follows(first)]).toEqual([true, false]);
  });

  test("cannot write to another shard after its successor's write there", async () => {
    const tenant = await d.provision('a', { shards: ['leases'] });
    const key = '/registry/leases/default/a';
    const first = new Run(tenant);
    await write(first.tenant, 'first', key);
    const other = new MemoryDeployment(deployment.env, deployment.storage).open(tenant.ref);
    // The late write has passed the check in `main` by then.
    d.beforeWriteOf(key, async () =>
      write(new Run(other.withShards((await other.config()).tenant.shards)).tenant, 'second', key),
    );
    await expect(write(first.tenant, 'late', key)).rejects.toThrow(SupersededError);
    expect(await writerOf(tenant, key)).toBe('second');
  });
});

describe('an operation', () => {
  const restoring = { state: 'restoring' };
  test.each<[string, object, ReturnType<typeof putJson>[]]>([
    ['rebuild', restoring, [putJson(REBUILD_KEY, { phase: 'Writing' })]],
    ['provisioning', { state: 'suspended', interrupted: 'provisioning' }, []],
    ['restore', restoring, [putJson(RESTORE_KEY, { phase: 'Writing' })]],
    ['shards', { resharding: {} }, []],
    ['encryption', {}, [ROTATING]],
    ['move', {}, [putJson(OPERATION_KEY, { operation: 'move' }), putJson(LAYOUT_KEY, { moving: true })]],
  ])('of the kind %s is recognized by its records', async (kind, settings, operations) => {
    const keyspace = memoryKeyspace();
    const found = (stored: object) =>
      operationInProgress({ settings: async () => stored, keyspace: () => keyspace } as never);
    expect(await found({})).toBeUndefined();
    await keyspace.propose({ conditions: [], operations });
    expect(await found(settings)).toBe(kind);
  });

  test('begins only if no other is in progress, and fences earlier runs either way', async () => {
    const tenant = await bareTenant();
    await store(tenant, ROTATING);
    const first = new Run(tenant);
    expect(await first.begin('encryption')).toBeUndefined();
    expect(await new Run(tenant).begin('restore')).toBe('encryption');
    await expect(write(first.tenant, 'late')).rejects.toThrow(SupersededError);
  });

  test('is named in the record, which keeps a move recognizable', async () => {
    const tenant = await bareTenant();
    await new Run(tenant).begin('restore');
    await new Run(tenant).begin('move');
    await store(tenant, putJson(LAYOUT_KEY, { moving: true }));
    expect(await new Run(tenant).begin('restore')).toBe('move');
  });

  test('of a request gets 409, and leaves the run that it has met alone', async () => {
    const tenant = await bareTenant();
    const running = await startOperation(tenant, 'encryption');
    await store(running.tenant, ROTATING);
    await expect(startOperation(tenant, 'rebuild')).rejects.toThrow('its rotation of the data key is in progress');
    await expect(betweenOperations(tenant, (fenced) => write(fenced, 'request'))).rejects.toThrow('is in progress');
    await expect(running.confirm()).resolves.toBeUndefined();
  });

  test('of one write fails if another begins meanwhile', async () => {
    const tenant = await bareTenant();
    d.beforeWriteOf(KEY, async () => {
      const other = new MemoryDeployment(deployment.env, deployment.storage).open(tenant.ref);
      await store((await startOperation(other, 'encryption')).tenant, ROTATING);
    });
    await expect(betweenOperations(tenant, (fenced) => write(fenced, 'request'))).rejects.toThrow('is in progress');
    expect(await writerOf(tenant)).toBeUndefined();
  });

  test('of a request is repeated five times at most', async () => {
    let attempts = 0;
    const work = async (): Promise<void> => {
      if (++attempts < 50) throw new SupersededError();
    };
    await expect(repeatIfSuperseded(work)).rejects.toThrow('keep starting');
    expect(attempts).toBe(5);
  });

  test('in progress refuses an upload', async () => {
    await store(await d.provision('a'), ROTATING);
    expect(await d.call('POST', 'a/restore')).toMatchObject(
      rejected(409, 'its rotation of the data key is in progress'),
    );
  });

  test('in progress holds up a change of version', async () => {
    const tenant = await d.provision('a');
    await store(tenant, ROTATING);
    await storeUnchecked(m, 'a', ({ spec }) => Object.assign(spec, { version: '1.37' }));
    await d.run('a');
    const { status } = await d.read('a');
    expect([status?.version, (await m.condition('a', 'Reconciled'))?.message]).toEqual([
      '1.36',
      expect.stringContaining('waits for the rotation'),
    ]);
  });

  test('changes its progress only from the version that it has read', async () => {
    class Progress extends GuardedRecord<{ writer: string }> {
      protected readonly key = KEY;
      protected changed = (): Error => new Error('changed');
    }
    const tenant = await bareTenant();
    const [first, second] = [new Progress(tenant, { writer: '' }), new Progress(tenant, { writer: '' })];
    await first.update({ writer: 'first' });
    await expect(second.update({ writer: 'second' })).rejects.toThrow('changed');
    expect(await writerOf(tenant)).toBe('first');
  });
});

describe('a late run of the controller', () => {
  const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
  const FAILED = unmet(RECONCILED, 'Failed', 'late');
  const replaceObject = (name: string): Promise<void> =>
    storeUnchecked(m, name, ({ metadata }) => Object.assign(metadata, { uid: crypto.randomUUID() }));

  test('does not store what a later spec has taken back', async () => {
    const tenant = await d.provision('a');
    await d.allowed(d.patch('a', { limits: { watches: 7 } }));
    const stale = await d.read('a');
    await d.allowed(d.patch('a', { limits: { watches: 3 } }));
    await d.run('a');
    expect(await reconcileHere(deployment, stale, { steps: {} })).toEqual({ dueAt: Infinity, failed: true });
    expect((await tenant.settings())?.limits).toEqual({ watches: 3 });
  });

  test('does not run its other steps', async () => {
    const later = vi.fn(async () => ({}));
    m.steps = { superseded: () => Promise.reject(new SupersededError()), later };
    await d.run('live');
    expect([later.mock.calls.length, (await m.condition('live', 'Reconciled'))?.status]).toEqual([0, 'True']);
  });

  test('does not take a finished clone back to provisioning', async () => {
    await d.allowed(d.create('a', { from: 'live', settings: adminToken('admin') }));
    const stale = await d.read('a');
    await d.run('a');
    await d.allowed(d.inside('a', 'POST', CONFIG_MAPS, { metadata: { name: 'acknowledged' } }));
    // It has read the directory before the clone was published.
    vi.spyOn(deployment, 'find').mockResolvedValueOnce(undefined);
    await reconcileHere(deployment, stale, { steps: {} });
    await d.allowed(d.inside('a', 'GET', `${CONFIG_MAPS}/acknowledged`));
  });

  test('does not copy into a clone that was finished before it took over', async () => {
    await d.allowed(d.create('a', { from: 'live', settings: adminToken('admin') }));
    const source = (await d.tenant('live')).ref.uid;
    deployment.storage.intercept = (uid) => uid === source && Promise.reject(new Error('unreachable'));
    await d.run('a');
    const other = new MemoryDeployment(deployment.env, deployment.storage).open((await d.tenant('a')).ref);
    const key = '/registry/configmaps/default/acknowledged';
    d.beforeWriteOf(OPERATION_KEY, async () => {
      await other.updateSettings((stored) => ({ ...stored, state: undefined }));
      await write(other, 'client', key);
    });
    const reads = vi.spyOn(deployment.storage.shards.get(source)!, 'list');
    expect(await d.run('a')).toEqual({ dueAt: Infinity, failed: true });
    expect([await writerOf(other, key), reads.mock.calls.length]).toEqual(['client', 0]);
  });

  test('does not publish a cluster that has been deleted', async () => {
    await d.allowed(d.create('a'));
    const stale = await d.read('a');
    await d.allowed(d.remove('a'));
    await reconcileHere(deployment, stale, { steps: {} });
    expect(await deployment.find('a')).toBeUndefined();
  });

  test('does not take the name from a later cluster', async () => {
    await d.allowed(d.create('a'));
    const stale = await d.read('a');
    await replaceObject('a');
    await reconcileHere(deployment, stale, { steps: {} });
    expect(await deployment.find('a')).toBeUndefined();
  });

  test('does not publish after another run has taken over', async () => {
    await d.allowed(d.create('a'));
    const [cluster, tenant] = [await d.read('a'), await bareTenant()];
    const late = startRun({ deployment, cluster, tenant });
    await late.run.number();
    await new Run(tenant).number();
    await d.allowed(d.annotate('a', 'note', 'a'));
    await expect(publishUnlessSuperseded(late, tenant.ref)).rejects.toThrow(SupersededError);
  });

  test('does not replace the report of its successor', async () => {
    await d.allowed(d.create('a'));
    const stale = await d.read('a');
    await reportRun(deployment, stale, {}, [RECONCILED]);
    await expect(reportRun(deployment, stale, {}, [FAILED])).rejects.toThrow(SupersededError);
    expect(await m.condition('a', 'Reconciled')).toMatchObject({ status: 'True' });
  });

  test('makes no change outside the storage for an earlier spec', async () => {
    const managed = { deployment, cluster: await d.read('live'), tenant: await d.tenant('live') };
    await requireLatestSpec(managed);
    await d.allowed(d.patch('live', { ttl: '9h' }));
    await expect(requireLatestSpec(managed)).rejects.toThrow(SupersededError);
  });

  test('changes nothing of a later Cluster of the same name', async () => {
    const [stale, { ref }] = [await d.read('live'), await d.tenant('live')];
    await replaceObject('live');
    const later = await d.read('live');
    await expect(updateStatus(deployment, stale, { sizeBytes: 1 })).rejects.toThrow(/uid/i);
    expect(await reportSize(deployment, ref, 1)).toBe(false);
    await expect(imposeLimits(deployment, stale, { watches: 3 }, [])).rejects.toThrow(/uid/i);
    await releaseFinalizers(deployment, stale);
    await retryOnConflict(deployment, stale, ({ metadata: { resourceVersion } }) =>
      callSystem(deployment, 'PATCH', `${CLUSTERS_PATH}/live`, { metadata: { resourceVersion }, spec: { ttl: '1s' } }),
    );
    await reportFailure(deployment, stale, new Error('late'));
    expect(await d.read('live')).toEqual(later);
  });

  test('gives up after eight conflicts', async () => {
    let attempts = 0;
    const change = async (): Promise<void> => {
      if (++attempts < 50) throw operationConflict('live', 'move');
    };
    await expect(retryOnConflict(deployment, await d.read('live'), change)).rejects.toThrow('is in progress');
    expect(attempts).toBe(8);
  });
});
