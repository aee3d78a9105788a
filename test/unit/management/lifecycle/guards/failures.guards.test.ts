/** What management does when a step fails, is unfinished, or keeps meeting conflicts. */
import { describe, expect, test, vi } from 'vitest';
import { CLUSTERS_PATH, ORIGINAL_UID_ANNOTATION } from '../../../../../src/apiserver/tenants/cluster-resource.ts';
import { WORK_SET_ASIDE } from '../../../../../src/apiserver/tenants/conditions.ts';
import type { StoredSettings } from '../../../../../src/apiserver/tenants/settings.ts';
import { publishAuthentication } from '../../../../../src/management/authentication-config-map.ts';
import { restoreRejection } from '../../../../../src/management/lifecycle/guards/restore-protection.ts';
import { reportLoopHealth } from '../../../../../src/management/lifecycle/loop-health.ts';
import { eachRecord } from '../../../../../src/management/lifecycle/objects.ts';
import { reconcileHere } from '../../../../../src/management/lifecycle/runs/reconcile.ts';
import { runRemotely, runResponse } from '../../../../../src/management/lifecycle/runs/remote.ts';
import { readTargets } from '../../../../../src/management/lifecycle/runs/target.ts';
import { READY, reportSize, unmet, updateStatus } from '../../../../../src/management/lifecycle/status.ts';
import { admitOperation } from '../../../../../src/management/quotas/operations.ts';
import { settingsStatus } from '../../../../../src/management/settings/status.ts';
import { steps } from '../../../../../src/management/steps.ts';
import { callTenant, ignoreCodes } from '../../../../../src/management/tenant-api.ts';
import { putJson } from '../../../../../src/protocol/storage/json-record.ts';
import { NoSpaceError } from '../../../../../src/protocol/storage/keyspace.ts';
import { SUSPENDED_KEY } from '../../../../../src/protocol/storage/suspension.ts';
import { MemoryDeployment } from '../../../../support/memory-deployment.ts';
import { adminToken } from '../support.ts';
import { SharedDeployment } from './shared-deployment.ts';
import { storeUnchecked } from './support.ts';

const d = await SharedDeployment.start();
const { m, operator } = d;
const { deployment } = m;

const statusOf = async (name: string): Promise<number> => (await d.inside(name, 'GET', '/api/v1/namespaces')).status;

/** Fails the conditions of the next hundred writes of these keys. */
function conflictAt(prefix: string): void {
  const system = deployment.storage.shards.get('system')!;
  const propose = system.propose.bind(system);
  let conflicts = 0;
  vi.spyOn(system, 'propose').mockImplementation(async (batch, ...rest) => {
    const failed = batch.conditions.find(({ key }) => key.startsWith(prefix));
    return failed && conflicts++ < 100 ? ({ ok: false, failed, current: undefined } as never) : propose(batch, ...rest);
  });
}

describe('a new cluster does not serve', () => {
  /** Each job of the run ends after one step. */
  function runBriefly(name: string): Promise<unknown> {
    const start = deployment.now().getTime();
    let calls = 0;
    vi.spyOn(deployment, 'now').mockImplementation(() => new Date(start + 2_000 * calls++));
    return d.run(name);
  }

  test('while its copy is unfinished', async () => {
    await d.allowed(d.create('a', { from: 'live', settings: adminToken('admin') }));
    await runBriefly('a');
    expect([await statusOf('a'), (await m.condition('a', 'Ready'))?.reason]).toEqual([503, 'Provisioning']);
  });

  test('with settings that cannot be applied', async () => {
    await d.allowed(d.create('a', { suspended: true, settings: adminToken('admin') }));
    await d.run('a');
    await storeUnchecked(m, 'a', ({ spec }) => Object.assign(spec, { suspended: false, settings: { colour: 1 } }));
    await d.run('a');
    expect([await statusOf('a'), (await m.condition('a', 'Ready'))?.reason]).toEqual([503, 'ProvisioningFailed']);
  });

  test('while it waits for its backup', async () => {
    await d.allowed(d.create('a'));
    const annotations = { [ORIGINAL_UID_ANNOTATION]: `c--${crypto.randomUUID()}` };
    await storeUnchecked(m, 'a', ({ metadata }) => Object.assign(metadata.annotations!, annotations));
    await d.run('a');
    expect(await deployment.find('a')).toBeUndefined();
  });
});

describe('a run', () => {
  test('for a stop does no other work, and an aborted one ends before its next step', async () => {
    await d.allowed(d.create('a'));
    await reconcileHere(deployment, await d.read('a'), { stopOnly: true });
    expect(await deployment.find('a')).toBeUndefined();
    const [abort, later] = [new AbortController(), vi.fn(async () => ({}))];
    const first = async (): Promise<object> => ({ aborted: abort.abort() });
    await reconcileHere(deployment, await d.read('live'), { steps: { first, later }, signal: abort.signal });
    expect(later).toHaveBeenCalledTimes(0);
  });

  test('applies new limits before it resumes a cluster', async () => {
    const tenant = await d.provision('a');
    await d.allowed(d.patch('a', { suspended: true }));
    await d.run('a');
    await d.allowed(d.patch('a', { suspended: false, limits: { watches: 3 } }));
    const other = new MemoryDeployment(deployment.env, deployment.storage).open(tenant.ref);
    let limits: unknown;
    d.beforeWriteOf(SUSPENDED_KEY, async () => (limits = (await other.settings())?.limits));
    await d.run('a');
    expect(limits).toEqual({ watches: 3 });
  });

  test('does not report a generation whose settings were refused', async () => {
    await d.provision('a');
    await storeUnchecked(m, 'a', ({ spec }) => Object.assign(spec, { settings: { colour: 1 } }));
    await d.run('a');
    expect((await d.read('a')).status?.observedGeneration).toBe(1);
  });

  test('leaves the restore of a suspended cluster alone', async () => {
    await expect(steps.restore!({ cluster: { spec: { suspended: true } } } as never)).resolves.toEqual({});
  });

  test('in another object that fails is a failure in system', async () => {
    const [target] = await readTargets(deployment, ['live']);
    const stub = { fetch: async () => runResponse(Promise.reject(new Error('broken'))) };
    const env = { ...deployment.env, LOOPS: { getByName: () => stub } as never };
    await expect(runRemotely(env, target!, false)).rejects.toThrow('broken');
  });

  test('erases no cluster whose tunnel may still be open', async () => {
    const tenant = await d.provision('a');
    const agent = putJson('/gunwale/settings/agents/one', { name: 'one', tunnel: 'one' });
    await tenant.keyspace().propose({ conditions: [], operations: [agent] });
    Object.assign(deployment.env, {
      TUNNEL: { getByName: () => ({ fetch: () => Promise.reject(new Error('down')) }) },
    });
    await d.allowed(d.remove('a'));
    await d.run('a');
    expect(deployment.storage.shards.has(tenant.ref.uid)).toBe(true);
  });

  test("keeps the finalizers that an earlier release stored on the operator's cluster", async () => {
    await d.allowed(d.create('a', {}, operator));
    await storeUnchecked(m, 'a', ({ metadata }) => metadata.finalizers!.push('a.test/operator'));
    await d.allowed(d.remove('a', operator));
    await d.run('a');
    expect((await d.read('a')).metadata.finalizers).toEqual(['a.test/operator']);
  });
});

describe('lasting conflicts', () => {
  test('do not let an operation pass uncounted', async () => {
    conflictAt('/gunwale/quotas/operations/');
    const user = { name: 'ann', groups: [], extra: {} };
    const caller = { deployment, cluster: await d.read('live'), user, mayEscalate: async () => false };
    await expect(admitOperation(caller, 'download')).rejects.toThrow('too many concurrent snapshot downloads');
  });

  test("do not let a deletion pass without the operator's restrictions", async () => {
    await d.allowed(d.patch('live', { limits: { watches: 3 } }, operator));
    const api = vi.spyOn(deployment.system, 'api');
    for (const [code, status] of [
      [409, 429],
      [403, 403],
    ]) {
      api.mockImplementation(async () => Response.json({ kind: 'Status', code, message: 'quota' }, { status: code }));
      await d.refused(d.remove('live'), status!, 'quota');
    }
  });

  test('end the retries of a status', async () => {
    const api = vi.spyOn(deployment.system, 'api');
    for (let i = 0; i < 20; i++)
      api.mockResolvedValueOnce(Response.json({ code: 409, message: 'conflict' }, { status: 409 }));
    await expect(updateStatus(deployment, await d.read('live'), { sizeBytes: 1 })).rejects.toThrow('conflict');
    expect(api).toHaveBeenCalledTimes(5);
  });
});

describe('the status', () => {
  test("has bounded messages, whatever a cluster's errors and objects are called", async () => {
    expect(unmet(READY, 'Failed', 'a'.repeat(9_000)).message).toHaveLength(2_000);
    const setAside = Array.from({ length: 100 }, (_, i) => `item-${i}`);
    await reportLoopHealth(deployment, (await d.tenant('live')).ref, { setAside });
    expect((await m.condition('live', WORK_SET_ASIDE))?.message.match(/item-/g)).toHaveLength(5);
  });

  test('takes no report from a cluster that is being deleted', async () => {
    const { ref } = await d.tenant('live');
    expect(await reportSize(deployment, ref, 1)).toBe(true);
    await d.allowed(d.remove('live'));
    expect(await reportSize(deployment, ref, 2)).toBe(false);
  });

  test('hides a text where a map of settings is expected', async () => {
    const stored = { settings: { admission: 'SECRET' } } as unknown as StoredSettings;
    expect(settingsStatus(await d.tenant('live'), stored).settings).toEqual({ admission: '(hidden)' });
  });
});

test('a field of the wrong type gets 422, although admission runs before the schema is checked', async () => {
  await d.allowed(d.createQuota('anns', { owner: 'ann', limits: { storage: '8Mi' } }));
  await d.refused(d.create('a', { limits: 'text' }), 422, 'spec.limits');
  await d.allowed(d.create('b', { settings: { offline: true } }));
  await d.refused(d.replace('b', { settings: 5 }), 422, 'spec.settings');
});

test("a dry run of the operator holds up none of an owner's writes", async () => {
  const { metadata } = await d.allowed(d.create('a'));
  await d.allowed(d.annotate('a', 'note', 'a'));
  const stale = { resourceVersion: metadata.resourceVersion, labels: { a: 'b' } };
  for (let i = 0; i < 2; i++) await d.refused(d.patchMetadata('a?dryRun=All', stale, 'ops'), 409, 'has been modified');
  expect((await d.records('/gunwale/write-holds/')).size).toBe(0);
});

test("an object without managed fields counts as a client's, so a protected cluster keeps it", async () => {
  const tenant = await d.provision('a', { deletionProtection: true });
  const object = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'a', managedFields: [{}] } };
  await d.allowed(d.inside('a', 'POST', '/api/v1/namespaces/default/configmaps', object));
  const managed = { deployment, cluster: await d.read('a'), tenant };
  expect(await restoreRejection(managed, { isClone: true } as never)).toContain('deletion protection');
});

test("an error of the server's own call is thrown, unless its code is expected", async () => {
  const missing = (): Promise<unknown> => callTenant(deployment.system, 'GET', `${CLUSTERS_PATH}/missing`);
  await expect(missing().catch(ignoreCodes(409))).rejects.toThrow('not found');
  expect(await missing().catch(ignoreCodes(404))).toBeUndefined();
});

test("all pages of an owner's clusters are read", async () => {
  const list = async ({ after }: { after?: string }) => ({ records: [{ key: after ? 'b' : 'a' }], more: !after });
  expect(await Array.fromAsync(eachRecord({ list } as never, { prefix: '/' }))).toEqual([{ key: 'a' }, { key: 'b' }]);
});

test('a full cluster cannot fail the update of its authentication ConfigMap', async () => {
  const tenant = await d.tenant('live');
  const failing = (error: Error) =>
    ({ config: () => Promise.reject(error), keyspace: () => tenant.keyspace() }) as never;
  await expect(publishAuthentication(failing(new NoSpaceError('full')))).resolves.toBeUndefined();
  await expect(publishAuthentication(failing(new Error('unreachable')))).rejects.toThrow('unreachable');
});
