import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { SIMULATED_DRIVER } from '../../../../src/apiserver/resources/workload-triggers/volumes.ts';
import { PROVISIONED_BY } from '../../../../src/machinery/meta/volumes.ts';
import { Run } from '../../../../src/management/run.ts';
import { reshard } from '../../../../src/management/shards/reshard.ts';
import { inheritedSettings } from '../../../../src/management/snapshots/clone.ts';
import { UnavailableError } from '../../../../src/protocol/storage/keyspace.ts';
import { allSteps } from '../../../../src/util/steps.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import { cloneStep, hold, runStep, type TestCluster } from '../../../support/snapshots.ts';
import { useTinyPages } from '../../../support/tiny-pages.ts';
import { bareCluster, entry, limitStorage, namesIn, store } from '../bare-cluster.ts';
import { autoscaler, change } from '../versions/support.ts';

const deployment = await memoryDeployment();
const { storage } = deployment;

let source: TestCluster;
let clone: TestCluster;

beforeEach(async () => {
  [source, clone] = [await bareCluster(deployment), await bareCluster(deployment)];
  await store(source, entry('v1/configmaps/a'));
});

afterEach(() => {
  vi.restoreAllMocks();
  storage.intercept = undefined;
});

const copy = (): Promise<unknown> => runStep(() => cloneStep(clone, source.tenant));
const eventLoss = async (): Promise<string | undefined> => (await clone.tenant.settings())?.eventsLeftOut?.reason;
const copied = async (): Promise<string> => Object.values(await clone.records()).join();

it('inherits no credential, no trust in a proxy, and no public Ingress', async () => {
  const given = {
    staticTokens: 'of-the-source,a,b',
    ingress: 'public',
    admission: { MutatingAdmissionWebhook: { credentials: { '*': { authorization: 'of-the-source' } } } },
    authentication: { requestHeader: { ca: 'of-the-source' }, tokenWebhook: { url: 'of-the-source' } },
    authorization: [{ connection: { url: 'kept', identity: 'of-the-source', authorization: 'of-the-source' } }],
  };
  const inherited = await inheritedSettings({
    settings: async () => undefined,
    source: { given: () => given },
  } as never);
  expect(inherited).toMatchObject({ ingress: 'private', authorization: [{ connection: { url: 'kept' } }] });
  expect(JSON.stringify(inherited)).not.toContain('of-the-source');
});

it("copies no token of the source and nothing of an earlier attempt, and keeps a copy's protections", async () => {
  await source.tenant.updateSettings((stored) => ({ ...stored, protections: ['noAnonymous'] }));
  const token = btoa('of-the-source');
  const annotations = { 'kubectl.kubernetes.io/last-applied-configuration': token };
  await store(
    source,
    entry('v1/secrets/b', { type: 'kubernetes.io/service-account-token', data: { token } }, { annotations }),
  );
  await store(clone, entry('v1/configmaps/earlier'));
  await copy();
  expect([await namesIn(clone), await copied()]).toEqual([['a', 'b'], expect.not.stringContaining(token)]);
  expect((await clone.tenant.settings())?.protections).toEqual(['noAnonymous']);
});

it.each([
  ['simulated', { settings: { simulatedNodes: 1 } }, SIMULATED_DRIVER],
  ['container', { nodes: 1 }, '"local"'],
])("with %s nodes, no volume leads to the source's disk", async (_, settings, own) => {
  await clone.tenant.updateSettings((stored) => ({ ...stored, ...settings }));
  const spec = { csi: { driver: 'disks.example', volumeHandle: 'of-the-source' } };
  const volume = entry('v1/persistentvolumes/disk', { spec }, { annotations: { [PROVISIONED_BY]: 'disks.example' } });
  await store(source, volume);
  await copy();
  const afterClone = await copied();
  const { id } = await clone.call('POST', 'clone=true');
  await clone.call('PUT', `id=${id}&part=0`, await source.save());
  await clone.reconcile();
  for (const text of [afterClone, await copied()])
    expect([text.includes(own), text.includes('of-the-source')]).toEqual([true, false]);
});

it('keeps nothing of a copy that exceeds the storage limit', async () => {
  await store(source, ...[...'xyz'].map((name) => entry(`v1/configmaps/${name}`, { data: { a: 'a'.repeat(1_000) } })));
  await limitStorage(clone, 1_500);
  await expect(copy()).rejects.toThrow('do not fit the storage limit');
  expect(await namesIn(clone)).toEqual([]);
});

it('leaves out events that do not fit, as a restore does', async () => {
  await store(source, ...[...'xyz'].map((name) => entry(`v1/events/${name}`, { message: 'a'.repeat(4_000) })));
  await limitStorage(clone, 8_000);
  await copy();
  expect([await namesIn(clone), await eventLoss()]).toEqual([['a'], expect.stringContaining('storage limit')]);
  const { id } = await clone.call('POST');
  await clone.call('PUT', `id=${id}&part=0`, await source.save());
  await clone.reconcile();
  expect(await namesIn(clone)).toEqual(['a']);
});

it("reports the events of a source's shard that does not respond, unless a later attempt has them", async () => {
  vi.spyOn(console, 'error').mockReturnValue();
  await allSteps(reshard(source, ['events']));
  storage.intercept = (uid) =>
    uid === `${source.tenant.ref.uid}/events` && Promise.reject(new UnavailableError('down'));
  await copy();
  expect(await eventLoss()).toContain('does not respond');
  storage.intercept = undefined;
  await copy();
  expect(await eventLoss()).toBeUndefined();
});

it('keeps nothing of a copy with an object that does not fit the version', async () => {
  await change(source, '1.37');
  const { spec } = autoscaler('zero') as { spec: object };
  await store(source, entry('autoscaling/v2/horizontalpodautoscalers/zero', { spec }));
  await expect(copy()).rejects.toThrow('do not fit Kubernetes 1.36');
  expect(await namesIn(clone)).toEqual([]);
});

it('does not finish if its version changes during the copy', async () => {
  storage.intercept = async (uid, method) => {
    if (uid !== source.tenant.ref.uid || method !== 'list') return;
    storage.intercept = undefined;
    await change(clone, '1.37');
  };
  await expect(copy()).rejects.toThrow('has changed during the copy');
});

it('a run that stalls until another has finished the clone erases no acknowledged write', async () => {
  const finish = await hold(storage, clone.tenant.ref.uid, 2, copy);
  await copy();
  await store(clone, entry('v1/configmaps/acknowledged'));
  await expect(finish!()).rejects.toThrow('another run has taken over');
  expect(await namesIn(clone)).toEqual(['a', 'acknowledged']);
});

it('a paused copy starts again if another run has come in between', async () => {
  await store(source, entry('v1/configmaps/b'), entry('v1/configmaps/c'));
  useTinyPages(storage.shards.get(source.tenant.ref.uid)!);
  let calls = 0;
  vi.spyOn(deployment, 'now').mockImplementation(() => new Date(2_000 * calls++));
  while ((await namesIn(clone)).length === 0) await cloneStep(clone, source.tenant);
  const other = new Run(clone.tenant);
  await other.tenant
    .keyspace()
    .propose({ conditions: [], operations: [{ type: 'delete', key: entry('v1/configmaps/a').key }] });
  await copy();
  expect(await namesIn(clone)).toEqual(['a', 'b', 'c']);
});
