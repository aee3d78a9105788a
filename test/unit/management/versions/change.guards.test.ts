import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import type { Release } from '../../../../src/machinery/api/releases.ts';
import type { Entry } from '../../../../src/management/snapshots/entries.ts';
import { apiSettingsOf } from '../../../../src/management/versions/change.ts';
import { checkClone } from '../../../../src/management/versions/clone.ts';
import { finishRollback } from '../../../../src/management/versions/leftovers.ts';
import { adaptEntry } from '../../../../src/management/versions/objects.ts';
import { removedApiWarnings } from '../../../../src/management/versions/removed-apis.ts';
import { settingsBlockers } from '../../../../src/management/versions/settings.ts';
import { kubeletSkew } from '../../../../src/management/versions/skew.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import { hold, TestCluster } from '../../../support/snapshots.ts';
import { beforeWriteOf, useTinyPages } from '../../../support/tiny-pages.ts';
import { bareCluster, entry, namesIn, store } from '../bare-cluster.ts';
import { autoscaler, blockersOf, change, HPAS, node } from './support.ts';

const deployment = await memoryDeployment();
const { storage } = deployment;

const zero = (name: string): Entry =>
  entry(`autoscaling/v2/horizontalpodautoscalers/${name}`, { spec: (autoscaler(name) as { spec: object }).spec });
const kubelet = (name: string, version: string): Entry =>
  entry(`v1/nodes/${name}`, { status: (node(name, version) as { status: object }).status });
const bundle = (name: string, signerName?: string): Entry =>
  entry(`certificates.k8s.io/v1/clustertrustbundles/${name}`, { spec: { signerName } });
const OWN_BUNDLE = bundle('own', 'kubernetes.io/kube-apiserver-serving');
const SET = entry('apps/v1/statefulsets/set', {
  spec: { updateStrategy: { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: 2 } } },
});

let cluster: TestCluster;

beforeEach(async () => {
  cluster = await bareCluster(deployment, { kubernetesVersion: '1.37' });
});

afterEach(() => {
  vi.restoreAllMocks();
  storage.intercept = undefined;
});

const version = async (): Promise<string> => (await cluster.tenant.config()).kubernetesVersion;

it('an upgrade names every setting and kubelet that prevents it', async () => {
  cluster = await bareCluster(deployment, {
    featureGates: { HostnameOverride: false, SidecarContainers: true },
    runtimeConfig: { 'networking.k8s.io/v1beta1': true },
    admissionPlugins: { disable: ['JobValidation'] },
  });
  await store(cluster, kubelet('old', 'v1.33.9'), kubelet('fine', 'v1.34.0'));
  const causes = [
    'HostnameOverride is locked',
    'SidecarContainers does not',
    'v1beta1 does not',
    'JobValidation',
    '"old"',
  ];
  expect(await blockersOf(change(cluster, '1.37'))).toEqual(causes.map((cause) => expect.stringContaining(cause)));
  expect(await version()).toBe('1.36');
});

it('a rollback, and a clone of the older version, name the objects that would lose something', async () => {
  await store(cluster, zero('zero'), bundle('roots'), kubelet('new', 'v1.37.3'), SET);
  const causes = [
    '"roots": 1.36 does not serve',
    '"default/zero": invalid',
    '"new": kubelet',
    '"default/set": 1.36 lacks',
  ];
  const expected = causes.map((cause) => expect.stringContaining(cause));
  expect([await blockersOf(change(cluster, '1.36')), await version()]).toEqual([expected, '1.37']);
  const clone = { ...cluster.cluster, spec: { version: '1.36' as const } };
  expect(await blockersOf(checkClone(clone, cluster.tenant, []))).toEqual(expected.toSpliced(2, 1));
});

it('a rollback checks every resource, because any rule of validation may differ', async () => {
  await store(cluster, ...[...'abc'].map((name) => entry(`v1/configmaps/${name}`)));
  const log = useTinyPages(storage.shards.get(cluster.tenant.ref.uid)!);
  await change(cluster, '1.36', { dryRun: true });
  expect(log.count('/registry/configmaps/')).toBe(3);
});

it('a check lists 20 objects and counts the rest', async () => {
  await store(cluster, ...Array.from({ length: 22 }, (_, index) => bundle(`a${index}`)));
  expect((await blockersOf(change(cluster, '1.36'))).slice(20)).toEqual(['and 2 more objects, 22 in all']);
});

it('an upgrade reads one page of a resource that it does not concern', async () => {
  cluster = await bareCluster(deployment);
  await store(cluster, ...[...'abc'].map((name) => entry(`v1/configmaps/${name}`)));
  const log = useTinyPages(storage.shards.get(cluster.tenant.ref.uid)!);
  await change(cluster, '1.37');
  expect([log.count('/registry/configmaps/'), await version()]).toEqual([1, '1.37']);
});

it('settings that are invalid in the other version prevent a change', () => {
  const from = { kubernetesVersion: '1.37', featureGates: {}, runtimeConfig: {} } as const;
  const rollback = { from, to: { ...from, kubernetesVersion: '1.36' as const } };
  expect(settingsBlockers(rollback, {}, 'a cause')).toEqual(['the settings are invalid in 1.36: a cause']);
  expect(settingsBlockers(rollback, {}, undefined)).toEqual([]);
});

const holdRollback = async (nth: number): Promise<() => Promise<string[]>> =>
  (await hold(storage, cluster.tenant.ref.uid, nth, () => blockersOf(change(cluster, '1.36'))))!;

it('an object that is written before the fence of a rollback is found', async () => {
  const finish = await holdRollback(1);
  await store(cluster, zero('late'));
  expect([await finish(), await version()]).toEqual([[expect.stringContaining('"default/late"')], '1.37']);
});

it('an object that is written behind the fence is refused, unless it fits', async () => {
  cluster = await TestCluster.create(deployment, { kubernetesVersion: '1.37' });
  const finish = await holdRollback(2);
  await expect(cluster.api(HPAS, autoscaler('late'))).rejects.toThrow('is changing to Kubernetes 1.36');
  await expect(cluster.api('/api/v1/nodes', node('late', 'v1.37.0'))).rejects.toThrow('is newer than 1.36');
  await cluster.api(HPAS, autoscaler('fits', 1));
  expect([await finish(), await version()]).toEqual([[], '1.36']);
});

it("a rollback removes the control plane's object, but not one that a client writes meanwhile", async () => {
  await store(cluster, OWN_BUNDLE, bundle('taken', 'kubernetes.io/kube-apiserver-serving'));
  const shard = storage.shards.get(cluster.tenant.ref.uid)!;
  beforeWriteOf(shard, '/taken', () => store(cluster, bundle('taken', 'example.com/a')));
  await change(cluster, '1.36');
  expect(await namesIn(cluster)).toEqual(['taken']);
});

it('the removal ends when the cluster is upgraded again', async () => {
  await change(cluster, '1.36');
  await store(cluster, OWN_BUNDLE);
  beforeWriteOf(storage.shards.get(cluster.tenant.ref.uid)!, '/own', () => change(cluster, '1.37'));
  await finishRollback(cluster.tenant.keyspace(), await cluster.tenant.config());
  expect(await namesIn(cluster)).toEqual(['own']);
});

it('the removal keeps what users have chosen', async () => {
  const from = apiSettingsOf(await cluster.tenant.config());
  const adapted = (given: Entry) => adaptEntry({ from, to: { ...from, kubernetesVersion: '1.36' } }, given)?.object;
  const roles = 'rbac.authorization.k8s.io/v1/clusterroles';
  const newRole = `${roles}/system:cluster-trust-bundle-discovery`;
  const annotations = { 'rbac.authorization.kubernetes.io/autoupdate': 'false' };
  const rules = [{ apiGroups: ['a.example'], resources: ['widgets'], verbs: ['get'] }];
  const service = 'apiregistration.k8s.io/v1/apiservices/v1.storagemigration.k8s.io';
  expect([entry(newRole), entry(service)].map(adapted)).toEqual([undefined, undefined]);
  const kept = [
    SET,
    entry(newRole, {}, { annotations }),
    entry(service, { spec: { service: { name: 'a' } } }),
    entry(`${roles}/system:node`, { rules }),
  ];
  expect(kept.map(adapted)).toEqual(kept.map(({ object }) => object));
});

it('a copy into an older version leaves out the objects that only the newer control plane has', async () => {
  await store(cluster, OWN_BUNDLE, entry('v1/configmaps/kept'));
  const older = await bareCluster(deployment);
  await older.restore(await cluster.save());
  expect(await namesIn(older)).toEqual(['kept']);
});

it('a skew of a kubelet prevents only the change that increases it', () => {
  const at = (kubernetesVersion: Release) => ({ kubernetesVersion, featureGates: {}, runtimeConfig: {} });
  const blocks = (from: Release, to: Release, version: string): boolean | undefined =>
    kubeletSkew({ from: at(from), to: at(to) }, kubelet('a', version).object)?.blocks;
  expect(['v1.32.0', 'v1.36.0', 'v1.38.0'].map((each) => blocks('1.37', '1.36', each))).toEqual([
    false,
    undefined,
    true,
  ]);
  expect(['v1.33.0', 'v1.34.0', 'v1.38.0'].map((each) => blocks('1.36', '1.37', each))).toEqual([
    true,
    undefined,
    false,
  ]);
});

it('a check does not wait for metrics that never arrive', async () => {
  const from = apiSettingsOf(await cluster.tenant.config());
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const done = vi.fn();
  const stalled = { api: () => new Promise(() => undefined) } as never;
  void removedApiWarnings({ from, to: { ...from, kubernetesVersion: '1.36' } }, stalled).then(done);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(done).toHaveBeenCalledWith(expect.arrayContaining([expect.stringContaining('1.36 does not serve')]));
});

it('a rollback finds a field that the older release does not have', async () => {
  const from = apiSettingsOf(await cluster.tenant.config());
  const condition = { type: 'AbleToScale', status: 'True' };
  const given = entry('autoscaling/v2/horizontalpodautoscalers/a', {
    spec: (autoscaler('a', 1) as { spec: object }).spec,
    status: { conditions: [{ ...condition, observedGeneration: 1 }] },
  });
  const adapted = JSON.stringify(adaptEntry({ from, to: { ...from, kubernetesVersion: '1.36' } }, given)?.object);
  expect([adapted.includes('AbleToScale'), adapted.includes('observedGeneration')]).toEqual([true, false]);
});
