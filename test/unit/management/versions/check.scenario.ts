import { decodeProtectedHeader } from 'jose';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { reconcileObjects } from '../../../../src/apiserver/bootstrap/reconcile.ts';
import { encryptSettings } from '../../../../src/apiserver/tenants/settings.ts';
import type { Release } from '../../../../src/machinery/api/releases.ts';
import { finishRollback } from '../../../../src/management/versions/leftovers.ts';
import { type ListRequest, PLAIN_META, SETTINGS_KEY } from '../../../../src/protocol/storage/keyspace.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import { CORE, hold, TestCluster } from '../../../support/snapshots.ts';
import { autoscaler, blockersOf, change, HPAS, minorOf, node, patch } from './support.ts';

const deployment = await memoryDeployment();
const { storage } = deployment;
const create = (kubernetesVersion: Release, settings?: object): Promise<TestCluster> =>
  TestCluster.create(deployment, { kubernetesVersion, ...settings });
const revisionOf = ({ tenant }: TestCluster): number => storage.shards.get(tenant.ref.uid)!.latestRevision();

const NODES = '/api/v1/nodes';
const BUNDLES = '/apis/certificates.k8s.io/v1/clustertrustbundles';
const SETS = '/apis/apps/v1/namespaces/default/statefulsets';
const containers = [{ name: 'a', image: 'a' }];

const statefulSet = (name: string, rollingUpdate: object): object => ({
  metadata: { name },
  spec: {
    selector: { matchLabels: { a: 'b' } },
    updateStrategy: { type: 'RollingUpdate', rollingUpdate },
    template: { metadata: { labels: { a: 'b' } }, spec: { containers } },
  },
});

async function bundle({ tenant }: TestCluster, name: string, signerName?: string): Promise<object> {
  return { metadata: { name }, spec: { signerName, trustBundle: (await tenant.settings())!.keys.ca.cert } };
}

afterEach(() => {
  vi.restoreAllMocks();
  storage.intercept = undefined;
});

describe('an upgrade', () => {
  it('is one write, and a dry run is none', async () => {
    const cluster = await create('1.36');
    let writes = 0;
    storage.intercept = (_, method) => method === 'propose' && writes++;
    await change(cluster, '1.37', { dryRun: true });
    expect([writes, await minorOf(cluster)]).toEqual([0, '36']);
    await change(cluster, '1.37');
    expect([writes, await minorOf(cluster)]).toEqual([1, '37']);
  });

  it('names every setting and kubelet that prevents it', async () => {
    const cluster = await create('1.36', {
      featureGates: { HostnameOverride: false, DRAPrioritizedList: true, SidecarContainers: true },
      runtimeConfig: { 'networking.k8s.io/v1beta1': true },
      admissionPlugins: { disable: ['JobValidation'] },
    });
    for (const [name, version] of Object.entries({ old: 'v1.33.9', fine: 'v1.34.0', fake: 'fake' }))
      await cluster.api(NODES, node(name, version));
    const before = revisionOf(cluster);
    expect(await blockersOf(change(cluster, '1.37'))).toEqual([
      'feature gate HostnameOverride is locked to true in 1.37: remove it from featureGates',
      'feature gate SidecarContainers does not exist in 1.37: remove it from featureGates',
      'API networking.k8s.io/v1beta1 does not exist in 1.37: remove it from runtimeConfig',
      'admission plugin JobValidation does not exist in 1.37: remove it from admissionPlugins',
      'Node "old": kubelet "v1.33.9" is more than 3 minor releases older than 1.37',
    ]);
    expect(revisionOf(cluster)).toBe(before);
  });

  it('reports the uses of removed APIs', async () => {
    const cluster = await create('1.36', { runtimeConfig: { 'api/beta': true } });
    const classes = '/apis/storage.k8s.io/v1beta1/volumeattributesclasses?fieldManager=old';
    await cluster.api(classes, { metadata: { name: 'gold' }, driverName: 'a.example', parameters: { a: 'b' } });
    const rule = {
      apiGroups: ['networking.k8s.io'],
      apiVersions: ['v1beta1'],
      resources: ['ipaddresses'],
      operations: ['*'],
    };
    await cluster.api('/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies', {
      metadata: { name: 'addresses' },
      spec: { matchConstraints: { resourceRules: [rule] }, validations: [{ expression: 'true' }] },
    });
    const warnings: string[] = [];
    await change(cluster, '1.37', { warnings });
    expect(warnings.toSorted()).toEqual([
      '1.37 does not serve networking.k8s.io/v1beta1 ipaddresses; no request for it was counted',
      '1.37 does not serve networking.k8s.io/v1beta1 servicecidrs; no request for it was counted',
      '1.37 does not serve storage.k8s.io/v1beta1 volumeattributesclasses; it has been requested',
      'ValidatingAdmissionPolicy "addresses" has a rule for networking.k8s.io/v1beta1 ipaddresses, which 1.37 does not serve',
      'VolumeAttributesClass "gold" was written by "old" in storage.k8s.io/v1beta1 volumeattributesclasses, which 1.37 does not serve',
    ]);
    expect(await minorOf(cluster)).toBe('37');
  });

  it('reads at most one page of a resource that it does not concern', async () => {
    const cluster = await create('1.36');
    for (const name of 'abcdefgh')
      await cluster.api(`${CORE}/configmaps`, { metadata: { name }, data: { a: 'x'.repeat(600_000) } });
    await cluster.api(NODES, node('old', 'v1.30.0'));
    let pages = 0;
    storage.intercept = (_, method) => method === 'list' && pages++;
    expect(await blockersOf(change(cluster, '1.37'))).toHaveLength(1);
    expect(pages).toBe(2);
  });
});

describe('a rollback', () => {
  it('names the objects that use what the older release lacks', async () => {
    const cluster = await create('1.37');
    await cluster.api(HPAS, autoscaler('zero'));
    await cluster.api(HPAS, autoscaler('one', 1));
    await cluster.api(SETS, statefulSet('two', { maxUnavailable: 2 }));
    await cluster.api(BUNDLES, await bundle(cluster, 'roots'));
    await cluster.api(NODES, node('new', 'v1.37.3'));
    await cluster.api(`${CORE}/serviceaccounts`, { metadata: { name: 'default' } });
    const sources = {
      trust: { clusterTrustBundle: { name: 'roots', path: 'a' } },
      identity: { podCertificate: { signerName: 'a.example/b', keyType: 'ED25519', credentialBundlePath: 'a' } },
    };
    for (const [name, source] of Object.entries(sources)) {
      const volumes = [{ name: 'a', projected: { sources: [source] } }];
      await cluster.api(`${CORE}/pods`, { metadata: { name }, spec: { containers, volumes } });
    }
    expect((await blockersOf(change(cluster, '1.36'))).toSorted()).toEqual([
      'ClusterTrustBundle "roots": 1.36 does not serve clustertrustbundles',
      expect.stringMatching(/^HorizontalPodAutoscaler "default\/zero": invalid in 1.36: spec.minReplicas/),
      'Node "new": kubelet "v1.37.3" is newer than 1.36',
      'Pod "default/identity": 1.36 lacks or disables spec.volumes[0].projected.sources[0].podCertificate',
      'Pod "default/trust": 1.36 lacks or disables spec.volumes[0].projected.sources[0].clusterTrustBundle',
      'StatefulSet "default/two": 1.36 lacks or disables spec.updateStrategy.rollingUpdate.maxUnavailable',
    ]);
    expect(await minorOf(cluster)).toBe('37');
  });

  it('names an expression that the older release cannot compile', async () => {
    const cluster = await create('1.37');
    const resourceRules = [{ apiGroups: ['a.example'], apiVersions: ['*'], resources: ['*'], operations: ['*'] }];
    await cluster.api('/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies', {
      metadata: { name: 'quoted' },
      spec: { matchConstraints: { resourceRules }, validations: [{ expression: 'has(object.spec.`a-b`)' }] },
    });
    expect(await blockersOf(change(cluster, '1.36'))).toEqual([
      expect.stringContaining('"quoted": invalid in 1.36: spec.validations[0].expression'),
    ]);
  });

  it('accepts an object whose gate is enabled in the same change', async () => {
    const cluster = await create('1.37');
    await cluster.api(HPAS, autoscaler('zero'));
    const settings = { kubernetesVersion: '1.36', featureGates: { HPAScaleToZero: true } };
    await cluster.tenant.updateSettings((stored) => ({ ...stored, settings }));
    expect(await minorOf(cluster)).toBe('36');
  });

  it('lists 20 objects and counts the rest', async () => {
    const cluster = await create('1.37');
    for (let i = 0; i < 23; i++) await cluster.api(HPAS, autoscaler(`a${i}`));
    expect((await blockersOf(change(cluster, '1.36'))).slice(20)).toEqual(['and 3 more objects, 23 in all']);
  });

  async function withOwnWrites(): Promise<TestCluster> {
    const cluster = await create('1.37');
    await cluster.api(
      BUNDLES,
      await bundle(cluster, 'kubernetes.io:kube-apiserver-serving:a', 'kubernetes.io/kube-apiserver-serving'),
    );
    await cluster.api(SETS, statefulSet('one', {}));
    await cluster.api(NODES, { metadata: { name: 'a' }, status: { nodeInfo: { runningInUserNamespace: false } } });
    await cluster.api(HPAS, autoscaler('one', 1));
    const condition = { status: 'True', lastTransitionTime: '2026-01-01T00:00:00Z' };
    await patch(cluster, `${HPAS}/one/status`, {
      status: { conditions: [{ ...condition, type: 'AbleToScale', observedGeneration: 1 }] },
    });
    const claims = `${CORE}/persistentvolumeclaims`;
    await cluster.api(claims, {
      metadata: { name: 'a' },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1' } } },
    });
    await patch(cluster, `${claims}/a/status`, { status: { conditions: [{ ...condition, type: 'Unused' }] } });
    return cluster;
  }

  async function newerWrites(cluster: TestCluster): Promise<string[]> {
    const text = Object.values(await cluster.records()).join();
    return [
      'kube-apiserver-serving',
      'maxUnavailable',
      'runningInUserNamespace',
      'observedGeneration',
      'Unused',
      'storagemigration',
      'podcertificaterequests',
    ].filter((word) => text.includes(word));
  }

  it('removes what the control plane wrote by itself', async () => {
    const cluster = await withOwnWrites();
    expect(await newerWrites(cluster)).toHaveLength(7);
    await change(cluster, '1.36');
    expect(await newerWrites(cluster)).toEqual([]);
  });

  it('is finished later if its writer fails after the change', async () => {
    const cluster = await withOwnWrites();
    vi.spyOn(console, 'error').mockReturnValue();
    let writes = 0;
    storage.intercept = (_, method) => {
      if (method === 'propose' && ++writes === 3) throw new Error('crash');
    };
    await change(cluster, '1.36');
    expect([await minorOf(cluster), (await newerWrites(cluster)).length]).toEqual(['36', 7]);
    await finishRollback(cluster.tenant.keyspace(), await cluster.tenant.config());
    expect(await newerWrites(cluster)).toEqual([]);
  });

  it('leaves alone what a gate that was enabled afterwards allows', async () => {
    const cluster = await create('1.37');
    await change(cluster, '1.36');
    await cluster.tenant.updateSettings((stored) => ({
      ...stored,
      settings: { featureGates: { MaxUnavailableStatefulSet: true } },
    }));
    await cluster.api(SETS, statefulSet('one', {}));
    const before = await cluster.records();
    await finishRollback(cluster.tenant.keyspace(), await cluster.tenant.config());
    expect([await cluster.records(), await cluster.records('/gunwale/')]).toEqual([
      before,
      expect.not.objectContaining({ '/gunwale/rollback': expect.anything() }),
    ]);
  });

  it('gives the default roles their earlier rules, and keeps those that a user added', async () => {
    const cluster = await create('1.36');
    const roles = '/apis/rbac.authorization.k8s.io/v1/clusterroles';
    const added = { apiGroups: ['a.example'], resources: ['widgets'], verbs: ['get'] };
    await patch(cluster, `${roles}/system:node`, {
      rules: [...((await cluster.api(`${roles}/system:node`)).rules as object[]), added],
    });
    const rules = async (): Promise<unknown> =>
      ((await cluster.api(roles)).items as { metadata: { name: string }; rules: unknown }[]).map((role) => [
        role.metadata.name,
        role.rules,
      ]);
    const before = await rules();
    await change(cluster, '1.37');
    await reconcileObjects(await cluster.tenant.config(), cluster.tenant.keyspace(), new Date(), 'start');
    expect(await rules()).not.toEqual(before);
    await change(cluster, '1.36');
    expect(await rules()).toEqual(before);
  });
});

describe('an object that is written during the check of a rollback', () => {
  const holdWrite = async (cluster: TestCluster, nth: number) =>
    (await hold(storage, cluster.tenant.ref.uid, nth, () => blockersOf(change(cluster, '1.36'))))!;

  it('is found if it comes before the fence, which is then lifted', async () => {
    const cluster = await create('1.37');
    const finish = await holdWrite(cluster, 1);
    await cluster.api(HPAS, autoscaler('late'));
    const lists: ListRequest[] = [];
    storage.intercept = (_, method, [request]) => method === 'list' && lists.push(request as ListRequest);
    expect(await finish()).toEqual([expect.stringContaining('"default/late"')]);
    expect(lists.map(({ since }) => since !== undefined)).toEqual([true]);
    await cluster.api(HPAS, autoscaler('later'));
    expect(await minorOf(cluster)).toBe('37');
  });

  it('is refused behind the fence, unless it fits', async () => {
    const cluster = await create('1.37');
    const finish = await holdWrite(cluster, 2);
    await expect(cluster.api(HPAS, autoscaler('late'))).rejects.toThrow('the cluster is changing to Kubernetes 1.36');
    await cluster.api(HPAS, autoscaler('fits', 1));
    await expect(patch(cluster, `${HPAS}/fits`, { spec: { minReplicas: 0 } })).rejects.toThrow('is changing to');
    await cluster.api(SETS, statefulSet('defaulted', {}));
    expect([await finish(), await minorOf(cluster)]).toEqual([[], '36']);
  });

  it('is accepted again when the fence of a crashed writer has expired', async () => {
    const cluster = await create('1.37');
    await holdWrite(cluster, 2);
    vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 601_000);
    expect((await cluster.api(HPAS, autoscaler('late'))).metadata.name).toBe('late');
  });
});

describe('the settings record', () => {
  it('has the format of older code only while the cluster is 1.36', async () => {
    const cluster = await create('1.36');
    const formats = [];
    for (const version of ['1.36', '1.37', '1.36'] as const) {
      await change(cluster, version);
      const { records } = await cluster.tenant.keyspace().get([SETTINGS_KEY], { type: 'linearizable' });
      formats.push(decodeProtectedHeader(new TextDecoder().decode(records[0]!.value)).version);
    }
    expect(formats).toEqual([1, 2, 1]);
  });

  it('is refused if it names a later release', async () => {
    const { tenant } = await create('1.37');
    const stored = { ...(await tenant.settings())!, kubernetesVersion: '1.99' as Release };
    await expect(tenant.updateSettings(() => stored)).rejects.toThrow('kubernetesVersion: must be');
    const value = await encryptSettings(stored, deployment.env.GUNWALE_ROOT_KEY!, tenant.ref.uid);
    await tenant
      .keyspace()
      .propose({ conditions: [], operations: [{ type: 'put', key: SETTINGS_KEY, value, meta: PLAIN_META }] });
    const response = await deployment.fetch(new Request(`https://test/clusters/${tenant.ref.name}/version`));
    expect([response.status, await response.text()]).toEqual([
      503,
      expect.stringContaining('Kubernetes 1.99, which needs a newer version'),
    ]);
  });
});
