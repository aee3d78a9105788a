import { afterEach, expect, test, vi } from 'vitest';
import { readCluster } from '../../../../src/management/lifecycle/objects.ts';
import { reconcileHere } from '../../../../src/management/lifecycle/runs/reconcile.ts';
import { UnavailableError } from '../../../../src/protocol/storage/keyspace.ts';
import { isolateMemory } from '../../../../src/util/memory-budget.ts';
import { adminToken, CLUSTERS, manifest } from '../lifecycle/support.ts';
import { Subject } from './support.ts';

afterEach(() => {
  vi.restoreAllMocks();
});

/** Starts a run that nothing waits for, and stalls it before its nth storage call. Undefined if it makes fewer. */
async function stallAt(a: Subject, nth: number): Promise<(() => Promise<unknown>) | undefined> {
  // The two runs are in different isolates.
  vi.spyOn(isolateMemory, 'reserve').mockImplementation(async () => isolateMemory.charge(0, 'page'));
  const { deployment, steps } = a.m;
  const cluster = (await readCluster(deployment.system.keyspace(), 'a'))!;
  const [reached, released] = [Promise.withResolvers<true>(), Promise.withResolvers<void>()];
  let left = nth;
  a.storage.intercept = () => {
    if (--left !== 0) return undefined;
    reached.resolve(true);
    return released.promise;
  };
  const run = reconcileHere(deployment, cluster, { steps });
  const isStalled = (await Promise.race([reached.promise, run])) === true;
  a.storage.intercept = undefined;
  return isStalled ? () => Promise.all([released.resolve(), run]) : undefined;
}

test('a run that continues after its stand-in has finished a clone changes nothing', async () => {
  const a = await Subject.start();
  await a.create('source', {});
  await a.add('configmaps', 'copied', 0, 'source');
  let nth = 1;
  for (; ; nth++) {
    await a.m.call('POST', CLUSTERS, manifest('a', { from: 'source', settings: adminToken('admin') }));
    const finish = await stallAt(a, nth);
    if (finish === undefined) break;
    expect(await a.converge(), `call ${nth}`).toBe('');
    await a.add('configmaps', 'acknowledged');
    await finish();
    expect([await a.converge(), await a.names('configmaps')], `call ${nth}`).toEqual(['', ['acknowledged', 'copied']]);
    await a.m.change('DELETE', `${CLUSTERS}/a`);
  }
  expect(nth).toBeGreaterThan(20);
});

test('a late run does not store a setting that the spec has taken back', async () => {
  const a = await Subject.start({});
  const tenant = (await a.m.deployment.find('a'))!;
  let nth = 1;
  for (; ; nth++) {
    await a.patch({ limits: { watches: 7 } });
    const finish = await stallAt(a, nth);
    if (finish === undefined) break;
    await a.m.update('a', { limits: null });
    await finish();
    expect([await a.converge(), (await tenant.settings())?.limits], `call ${nth}`).toEqual(['', undefined]);
  }
  expect(nth).toBeGreaterThan(5);
});

const SECRET = { namespace: 'default', name: 'kubeconfig' };

test.each([
  ['removes', null, SECRET],
  ['creates', SECRET, null],
])('a late run that %s the kubeconfig Secret undoes nothing of a later spec', async (_, stale, latest) => {
  const a = await Subject.start({ kubeconfigSecret: latest ?? undefined });
  const tokens = async (): Promise<number[]> => {
    const { items } = (await a.m.call('GET', '/clusters/system/api/v1/namespaces/default/secrets')).body;
    const statuses = items.map(async ({ data }: { data: { value: string } }) => {
      const [token] = /gunwale-user-[\w-]+/.exec(atob(data.value))!;
      return (await a.m.fetch('GET', '/clusters/a/api', undefined, token)).status;
    });
    return Promise.all(statuses);
  };
  let nth = 1;
  for (; ; nth++) {
    await a.patch({ kubeconfigSecret: stale });
    const finish = await stallAt(a, nth);
    if (finish === undefined) break;
    await a.m.update('a', { kubeconfigSecret: latest });
    await finish();
    expect([await tokens(), await a.reconciled()], `call ${nth}`).toEqual([latest ? [200] : [], '']);
  }
  expect(nth).toBeGreaterThan(10);
});

test('a failure that nothing waits for does not stay in the status', async () => {
  const a = await Subject.start({});
  const cluster = (await readCluster(a.m.deployment.system.keyspace(), 'a'))!;
  const failing = () => Promise.reject(new UnavailableError('no link'));
  await reconcileHere(a.m.deployment, cluster, { steps: { failing } });
  expect(await a.reconciled()).toBe('failing: no link');
  expect(await a.converge()).toBe('');
});

test('a request that rotates keys does not supersede the run that applies a limit', async () => {
  const a = await Subject.start({});
  await a.patch({ limits: { watches: 7 } });
  const finish = await stallAt(a, 5);
  for (const phase of ['begin', 'finish'])
    expect((await a.m.call('POST', `${CLUSTERS}/a/rotate`, { phase })).status).toBe(200);
  await finish!();
  expect(await a.m.condition('a', 'Reconciled')).toMatchObject({ status: 'True', observedGeneration: 2 });
});
