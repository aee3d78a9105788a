/** Who may see and change a Cluster, and what only the server writes in it. */
import { describe, expect, test } from 'vitest';
import {
  CLUSTER_FINALIZER,
  CLUSTER_UID_LABEL,
  CLUSTERS_PATH,
  type ClusterObject,
  KEEP_SNAPSHOTS_ANNOTATION,
  LOST_REPLICAS_ANNOTATION,
  ORIGINAL_UID_ANNOTATION,
  OWNER_ANNOTATION,
  OWNER_LABEL,
  SOURCE_ANNOTATION,
  TENANCY_GROUP,
} from '../../../../../src/apiserver/tenants/cluster-resource.ts';
import { limitToOwned, ownerId } from '../../../../../src/management/lifecycle/guards/owners.ts';
import { callSystem, clusterKey } from '../../../../../src/management/lifecycle/objects.ts';
import { ledgerClient } from '../../../../../src/protocol/services/usage.ts';
import { MemoryDeployment } from '../../../../support/memory-deployment.ts';
import { MemoryTelemetry } from '../../usage/support.ts';
import { adminToken, CLUSTERS } from '../support.ts';
import { ownedBy, SharedDeployment } from './shared-deployment.ts';
import { storeUnchecked } from './support.ts';

const d = await SharedDeployment.start();
const { m, operator } = d;
const NEEDS_ESCALATE = 'requires the verb "escalate"';

describe('ownership', () => {
  test("a list has only the user's own clusters", async () => {
    await d.allowed(d.create('bobs', {}, 'bob'));
    const { items } = await d.allowed(m.call('GET', CLUSTERS, undefined, 'bob'));
    expect(items.map(({ metadata }: ClusterObject) => metadata.name)).toEqual(['bobs']);
  });

  test("an owner cannot reach another's cluster", async () => {
    await d.refused(d.call('GET', 'live', undefined, 'bob'), 403, 'does not own');
    await d.refused(d.patch('live', { ttl: '1s' }, 'bob'), 403, 'does not own');
    await d.refused(d.call('POST', 'live/kubeconfig', {}, 'bob'), 403, 'does not own');
    await d.allowed(d.call('GET', 'live'));
  });

  test('a stale read is not used to decide who the owner is', async () => {
    const consistencies: unknown[] = [];
    m.deployment.storage.intercept = (_, method, [keys, consistency]) =>
      method === 'get' && (keys as string[]).includes(clusterKey('live')) && consistencies.push(consistency);
    await d.allowed(d.call('GET', 'live?resourceVersion=0'));
    expect(consistencies).toEqual([{ type: 'linearizable' }]);
  });

  test('a write fails if the cluster is transferred meanwhile', async () => {
    const other = new MemoryDeployment(m.deployment.env, m.deployment.storage);
    const transfer = { metadata: ownedBy('bob') };
    d.beforeWriteOf(clusterKey('live'), () => callSystem(other, 'PATCH', `${CLUSTERS_PATH}/live`, transfer));
    expect((await d.patch('live', { ttl: '9h' })).body.message).toContain('does not own');
    expect((await d.read('live')).spec.ttl).toBeUndefined();
  });

  test("a conflict does not return another's cluster", async () => {
    const conflictFor = async (name: string): Promise<unknown> => {
      const ctx = { keyspace: m.deployment.system.keyspace(), user: { name }, info: { verb: 'patch', name: 'live' } };
      const { keyspace } = await limitToOwned(ctx as never);
      return keyspace.propose({ conditions: [{ type: 'absent', key: clusterKey('live') }], operations: [] });
    };
    expect(await conflictFor('ann')).toMatchObject({ current: { key: clusterKey('live') } });
    await expect(conflictFor('bob')).rejects.toThrow('does not own');
  });

  test('it ends with the permission to create clusters', async () => {
    await d.allowed(d.create('eves', {}, operator, ownedBy('eve')));
    await d.refused(d.call('GET', 'eves', undefined, 'eve'), 403, 'cannot get resource');
  });

  test('it does not include the status or the deletion of a collection', async () => {
    await d.refused(d.call('PATCH', 'live/status', { status: { sizeBytes: 0 } }), 403, 'cannot patch resource');
    await d.refused(m.call('DELETE', CLUSTERS, undefined, 'ann'), 403, 'cannot deletecollection');
  });

  test("the server's user name alone is exempt from nothing", async () => {
    await d.refused(d.create('a', { limits: { storage: '8Gi' } }, 'impostor'), 403, NEEDS_ESCALATE);
  });
});

describe('metadata', () => {
  test('the label of the owner cannot be forged', async () => {
    const { metadata } = await d.allowed(d.create('a', {}, 'ann', { labels: { [OWNER_LABEL]: await ownerId('bob') } }));
    expect(metadata.labels[OWNER_LABEL]).toBe(await ownerId('ann'));
  });

  test('an admission policy cannot change the label of the owner', async () => {
    const path = '/clusters/system/apis/admissionregistration.k8s.io/v1/mutatingadmissionpolic';
    const expression = `Object{metadata: Object.metadata{labels: {"${OWNER_LABEL}": "other", "policy": "ran"}}}`;
    const rule = { apiGroups: [TENANCY_GROUP], apiVersions: ['v1'], operations: ['CREATE'], resources: ['clusters'] };
    const spec = {
      matchConstraints: { resourceRules: [rule] },
      reinvocationPolicy: 'IfNeeded',
      mutations: [{ patchType: 'ApplyConfiguration', applyConfiguration: { expression } }],
    };
    await d.allowed(m.call('POST', `${path}ies`, { metadata: { name: 'p' }, spec }));
    await d.allowed(m.call('POST', `${path}ybindings`, { metadata: { name: 'p' }, spec: { policyName: 'p' } }));
    const { metadata } = await d.allowed(d.create('a'));
    expect(metadata.labels).toEqual({ [OWNER_LABEL]: await ownerId('ann'), policy: 'ran' });
  });

  test('an editor who removes the owner does not become it', async () => {
    const { metadata } = await d.allowed(d.annotate('live', OWNER_ANNOTATION, null, 'ops'));
    expect(metadata.annotations[OWNER_ANNOTATION]).toBe('ann');
  });

  test("a clone's source cannot be set or changed", async () => {
    const { metadata } = await d.allowed(d.annotate('live', SOURCE_ANNOTATION, 'other'));
    expect(metadata.annotations[SOURCE_ANNOTATION]).toBeUndefined();
    await d.allowed(d.create('copy', { from: 'live' }));
    const changed = await d.allowed(d.annotate('copy', SOURCE_ANNOTATION, 'other'));
    expect(changed.metadata.annotations[SOURCE_ANNOTATION]).toBe((await d.tenant('live')).ref.uid);
  });

  test('a new cluster cannot claim the uid of a deleted one', async () => {
    const annotations = { [ORIGINAL_UID_ANNOTATION]: (await d.tenant('live')).ref.uid };
    const { metadata } = await d.allowed(d.create('a', {}, 'bob', { annotations }));
    expect(metadata.annotations[ORIGINAL_UID_ANNOTATION]).toBeUndefined();
  });

  test('the finalizer that erases a cluster is added, and cannot be removed', async () => {
    expect((await d.allowed(d.create('a'))).metadata.finalizers).toEqual([CLUSTER_FINALIZER]);
    expect((await d.allowed(d.patchMetadata('a', { finalizers: null }))).metadata.finalizers).toEqual([
      CLUSTER_FINALIZER,
    ]);
  });

  test('a replacement keeps the jurisdiction, the record of shards and the lost replicas', async () => {
    await d.allowed(d.create('a', { jurisdiction: 'eu', shards: ['events'] }));
    await d.allowed(d.annotate('a', LOST_REPLICAS_ANNOTATION, '3', operator));
    await storeUnchecked(m, 'a', ({ spec }) => Object.assign(spec, { shards: [] }));
    const { spec, metadata } = await d.allowed(d.replace('a'));
    expect([spec.jurisdiction, spec.shards, metadata.annotations[LOST_REPLICAS_ANNOTATION]]).toEqual(['eu', [], '3']);
  });

  test("an owner's schedule does not keep its snapshots for ever", async () => {
    const annotations = { [KEEP_SNAPSHOTS_ANNOTATION]: 'true' };
    const keeps = async (user: string): Promise<string> =>
      (await d.allowed(d.create(user, { snapshots: { interval: '1h' } }, user, { annotations }))).metadata.annotations[
        KEEP_SNAPSHOTS_ANNOTATION
      ];
    expect([await keeps('ann'), await keeps('ops')]).toEqual(['false', 'true']);
    const { metadata } = await d.allowed(d.annotate('ann', KEEP_SNAPSHOTS_ANNOTATION, null, 'ops'));
    expect(metadata.annotations[KEEP_SNAPSHOTS_ANNOTATION]).toBe('false');
  });
});

describe('the verb escalate', () => {
  test.each([
    ['system', { settings: adminToken('editor') }],
    ['egress', { egress: { allow: ['a.test'] } }],
    ['limits', { limits: { storage: '8Gi' } }],
  ])('is needed for a change of %s', async (subject, spec) => {
    const path = `${subject === 'system' ? subject : 'live'}?dryRun=All`;
    await d.refused(d.patch(path, spec, 'editor'), 403, NEEDS_ESCALATE);
    await d.allowed(d.patch(path, spec, 'ops'));
  });

  test('is needed for the credentials of system', async () => {
    await d.refused(d.call('POST', 'system/kubeconfig', {}, 'editor'), 403, NEEDS_ESCALATE);
    await d.allowed(d.call('POST', 'system/kubeconfig', {}, 'ops'));
  });
});

describe('a kubeconfig Secret', () => {
  test('needs permissions on the Secret', async () => {
    const spec = { kubeconfigSecret: { namespace: 'kube-system' } };
    await d.refused(d.patch('live', spec), 403, 'ecret');
    await d.allowed(d.patch('live', spec, operator));
  });

  test('has a label that no client can set', async () => {
    const secret = { metadata: { name: 'a', labels: { [CLUSTER_UID_LABEL]: 'a', other: 'a' } } };
    const { metadata } = await d.allowed(m.call('POST', '/clusters/system/api/v1/namespaces/default/secrets', secret));
    expect(metadata.labels).toEqual({ other: 'a' });
  });
});

describe("the server's own objects", () => {
  const DEFINITIONS = '/clusters/system/apis/apiextensions.k8s.io/v1/customresourcedefinitions';

  test.each(['clusters', 'ownerquotas'])('the definition of %s cannot be changed or deleted', async (resource) => {
    const path = `${DEFINITIONS}/${resource}.${TENANCY_GROUP}`;
    await d.refused(m.call('PATCH', path, { metadata: { labels: { a: 'b' } } }), 403, 'managed by the server');
    await d.refused(m.call('PATCH', `${path}/status`, { status: { conditions: [] } }), 403, 'managed by the server');
    await d.refused(m.call('DELETE', `${path}?dryRun=All`), 403, 'managed by the server');
  });

  test('no APIService can shadow them', async () => {
    const path = '/clusters/system/apis/apiregistration.k8s.io/v1/apiservices?dryRun=All';
    const service = (group: string): object => ({
      metadata: { name: `v1.${group}` },
      spec: { group, version: 'v1', groupPriorityMinimum: 1, versionPriority: 1 },
    });
    await d.refused(m.call('POST', path, service(TENANCY_GROUP)), 403, 'managed by the server');
    await d.allowed(m.call('POST', path, service('other.test')));
  });

  test('a built-in cluster cannot be deleted', async () => {
    await d.refused(d.remove('default', operator), 403, 'a built-in cluster cannot be deleted');
  });
});

describe('a subresource', () => {
  test('refuses an unknown method and a dry run', async () => {
    await d.refused(d.call('PUT', 'live/kubeconfig', {}), 405, 'not supported');
    await d.refused(d.call('POST', 'live/kubeconfig?dryRun=All', {}), 400, 'does not support dryRun');
  });

  test('is served only at its own route', async () => {
    await d.allowed(d.call('GET', 'live/credentials'));
    for (const path of ['live/credentials/more', 'live/constructor', '/credentials?fieldSelector=metadata.name=live'])
      expect((await d.call('GET', path, undefined, operator)).status, path).toBe(404);
  });

  test('needs a cluster that exists, is ready and is not being deleted', async () => {
    await d.refused(d.call('GET', 'a/credentials'), 404, 'not found');
    await d.allowed(d.create('a'));
    await d.refused(d.call('GET', 'a/credentials'), 409, 'not ready yet');
    await d.allowed(d.remove('live'));
    await d.refused(d.call('GET', 'live/credentials'), 409, 'is being deleted');
  });

  test('never reaches another cluster of the same name', async () => {
    await storeUnchecked(m, 'live', ({ metadata }) => Object.assign(metadata, { uid: crypto.randomUUID() }));
    await d.refused(d.call('GET', 'live/credentials'), 409, 'has been deleted');
  });
});

describe('usage', () => {
  const get = (query: string, user: string) => d.call('GET', `-/usage${query}`, undefined, user);

  test('an owner sees only their own', async () => {
    const { env } = m.deployment;
    env.USAGE = new MemoryTelemetry().env.TELEMETRY;
    for (const owner of ['ann', 'bob']) {
      const identity = { name: owner, owner, createdAt: new Date().toISOString() };
      await ledgerClient(env)!.record({ uid: owner, identity, isNew: true });
    }
    expect((await d.allowed(get('', 'ann'))).items).toMatchObject([{ owner: 'ann' }]);
    await d.refused(get('?owner=bob', 'ann'), 403, 'only their own usage');
    expect((await d.allowed(get('', operator))).items).toHaveLength(2);
  });

  test('a request with another verb or a bad parameter is refused', async () => {
    await d.refused(d.call('DELETE', '-/usage', undefined, operator), 405, 'not supported');
    await d.refused(get('?owner=', operator), 400, 'owner must have 1 to 2048 characters');
    await d.refused(get(`?continue=${'a'.repeat(2_049)}`, operator), 400, 'continue must have 1 to 2048 characters');
    await d.refused(get('?month=2020-01', operator), 400, 'month must be from');
  });
});
