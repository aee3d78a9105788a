/** What the Cluster controller enforces: suspension, deletion, changes of version, and the accounts of usage. */
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { CLUSTERS_PREFIX } from '../../../../../src/apiserver/tenants/cluster-resource.ts';
import type { Tenant } from '../../../../../src/apiserver/tenants/tenant.ts';
import { installManagement } from '../../../../../src/management/lifecycle/install.ts';
import { initialRef } from '../../../../../src/management/lifecycle/objects.ts';
import { runRemotely } from '../../../../../src/management/lifecycle/runs/remote.ts';
import { ClusterScheduler } from '../../../../../src/management/lifecycle/runs/scheduler.ts';
import { admitRuns, type Slot } from '../../../../../src/management/lifecycle/runs/slots.ts';
import { storeSuspension } from '../../../../../src/management/lifecycle/runs/suspension.ts';
import { readTargets } from '../../../../../src/management/lifecycle/runs/target.ts';
import { restoreMarker } from '../../../../../src/management/snapshots/marker.ts';
import { steps } from '../../../../../src/management/steps.ts';
import { closeAccount } from '../../../../../src/management/usage/accounts.ts';
import { metered, TransferMeter } from '../../../../../src/management/usage/transfers.ts';
import { sendUnsent } from '../../../../../src/management/usage/unsent.ts';
import { ledgerClient, monthOf } from '../../../../../src/protocol/services/usage.ts';
import { putJson } from '../../../../../src/protocol/storage/json-record.ts';
import { REGISTRY_PREFIX } from '../../../../../src/protocol/storage/keyspace.ts';
import { SUSPENDED_KEY } from '../../../../../src/protocol/storage/suspension.ts';
import { authority } from '../../../../support/authority.ts';
import { MemoryDeployment } from '../../../../support/memory-deployment.ts';
import { bucketOver } from '../../snapshots/bucket.ts';
import { MemoryTelemetry } from '../../usage/support.ts';
import { CLUSTERS, reconcileCluster } from '../support.ts';
import { SharedDeployment } from './shared-deployment.ts';

const d = await SharedDeployment.start();
const { m, operator } = d;
const { deployment } = m;
const NAMESPACES = '/api/v1/namespaces';

const statusOf = async (name: string): Promise<number> => (await d.inside(name, 'GET', NAMESPACES)).status;

async function change(name: string, spec: object): Promise<void> {
  await d.allowed(d.patch(name, spec));
  await d.run(name);
}

/** Gives the cluster an agent, and the deployment an egress service. Returns the calls that they get. */
async function withStreams(tenant: Tenant, isReachable: () => boolean): Promise<string[]> {
  const agent = putJson('/gunwale/settings/agents/one', { name: 'one', tunnel: 'one' });
  await tenant.keyspace().propose({ conditions: [], operations: [agent] });
  const closed: string[] = [];
  const closing = (name: string) => ({
    async fetch(): Promise<Response> {
      if (!isReachable()) throw new Error('unreachable');
      closed.push(name);
      return new Response(null, { status: 204 });
    },
  });
  Object.assign(deployment.env, { TUNNEL: { getByName: () => closing('tunnel') }, EGRESS: closing('egress') });
  return closed;
}

describe('a suspension', () => {
  test('stops requests, controllers and watches, until the cluster is resumed', async () => {
    const tenant = await d.provision('a');
    const keyspace = tenant.keyspace();
    const { revision } = await keyspace.get([], { type: 'linearizable' });
    await change('a', { suspended: true });
    expect(await statusOf('a')).toBe(503);
    expect((await d.call('GET', 'a/overview')).status).toBe(503);
    expect((await keyspace.get([SUSPENDED_KEY], { type: 'linearizable' })).records[0]).toBeDefined();
    await expect(
      keyspace.list({ prefix: REGISTRY_PREFIX, limit: 1, consistency: { type: 'exact', revision } }),
    ).rejects.toThrow(/compacted/);
    await change('a', { suspended: false });
    expect(await statusOf('a')).toBe(200);
  });

  test('is applied by a run that does nothing else', async () => {
    await d.provision('a');
    await d.allowed(d.patch('a', { suspended: true }));
    const step = vi.fn(async () => ({}));
    await reconcileCluster(deployment, 'a', { step }, true);
    expect([await statusOf('a'), step.mock.calls.length]).toEqual([503, 0]);
  });

  test('closes tunnels and streams, and is repeated until it has', async () => {
    let isReachable = false;
    const closed = await withStreams(await d.provision('a'), () => isReachable);
    await change('a', { suspended: true });
    expect((await m.condition('a', 'Reconciled'))?.message).toContain('could not be closed: one');
    isReachable = true;
    await d.run('a');
    expect(new Set(closed)).toEqual(new Set(['tunnel', 'egress']));
  });

  test('takes no scheduled snapshot', async () => {
    const files = new Map<string, Buffer>();
    await d.provision('a');
    deployment.env.SNAPSHOTS = bucketOver(files);
    m.steps = { snapshots: steps.snapshots! };
    await change('a', { suspended: true, snapshots: { interval: '1h' } });
    expect(files.size).toBe(0);
    await change('a', { suspended: false });
    expect(files.size).toBe(1);
  });

  test('ends neither in a half-restored cluster nor during a change of shards', async () => {
    const tenant = await d.provision('a');
    await tenant.updateSettings((stored) => ({ ...stored, state: 'restoring' }));
    for (const wanted of [true, false]) await storeSuspension({ tenant }, wanted);
    expect((await tenant.settings())?.state).toBe('restoring');
    await tenant.updateSettings((stored) => ({ ...stored, state: 'suspended', resharding: { shards: [] } as never }));
    await expect(storeSuspension({ tenant }, false)).rejects.toThrow();
    expect((await tenant.settings())?.state).toBe('suspended');
  });
});

describe('a deletion', () => {
  test('stops all clients for good, and keeps the Cluster until its storage is erased', async () => {
    const tenant = await d.provision('a');
    const closed = await withStreams(tenant, () => true);
    deployment.storage.damaged.set(tenant.ref.uid, [1]);
    await d.allowed(d.remove('a'));
    await d.run('a');
    expect([await d.exists('a'), await statusOf('a'), closed.includes('tunnel')]).toEqual([true, 404, true]);
    await expect(tenant.updateSettings((stored) => ({ ...stored, state: undefined }))).rejects.toThrow('not found');
  });

  test('erases every shard, the directory entry and the kubeconfig Secret, and closes the account', async () => {
    deployment.env.USAGE = new MemoryTelemetry().env.TELEMETRY;
    m.steps = { kubeconfigSecret: steps.kubeconfigSecret!, usage: steps.usage! };
    const before = await m.inventory();
    await d.allowed(d.create('a', { shards: ['events'], kubeconfigSecret: { namespace: 'default' } }, operator));
    await d.run('a');
    const accounts = async () => (await d.allowed(d.call('GET', '-/usage', undefined, operator))).items;
    expect(await accounts()).toMatchObject([{ name: 'a' }]);
    expect(await m.inventory()).toContain('/registry/secrets/default/a-kubeconfig');
    const marker = putJson(restoreMarker((await d.tenant('a')).ref), {});
    await deployment.system.keyspace().propose({ conditions: [], operations: [marker] });
    await d.allowed(d.remove('a', operator));
    await d.run('a');
    expect(await m.inventory()).toEqual(before);
    expect(await accounts()).toMatchObject([{ name: 'a', deletedAt: expect.any(String) }]);
  });

  test("counts an owner's scheduled snapshots among the leftovers", async () => {
    deployment.env.SNAPSHOTS = bucketOver(new Map());
    m.steps = { snapshots: steps.snapshots! };
    await d.provision('a', { snapshots: { interval: '1h' } });
    await d.run('a');
    await d.allowed(d.remove('a'));
    await d.run('a');
    expect((await d.records('/gunwale/deleted-snapshots/')).size).toBe(1);
  });
});

describe('a rollback of the version', () => {
  const NODES = '/api/v1/nodes';
  const node = { metadata: { name: 'n' }, status: { nodeInfo: { kubeletVersion: 'v1.37.0' } } };
  const join = async (): Promise<number> => (await d.inside('a', 'POST', `${NODES}?dryRun=All`, node)).status;

  test('is refused if an object prevents it, also for a clone', async () => {
    await d.provision('a', { version: '1.37' });
    const autoscaler = {
      metadata: { name: 'zero' },
      spec: {
        scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'a' },
        minReplicas: 0,
        maxReplicas: 1,
        metrics: [{ type: 'External', external: { metric: { name: 'a' }, target: { type: 'Value', value: '1' } } }],
      },
    };
    await d.allowed(
      d.inside('a', 'POST', '/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers', autoscaler),
    );
    await d.refused(d.patch('a', { version: '1.36' }), 422, 'default/zero');
    await d.refused(d.create('copy', { from: 'a', version: '1.36' }), 422, 'default/zero');
  });

  test('refuses what would prevent it from its acceptance on, and only then', async () => {
    await d.provision('a', { version: '1.37' });
    await d.allowed(d.patch('a?dryRun=All', { version: '1.36' }));
    expect(await join()).toBe(201);
    d.beforeWriteOf(`${CLUSTERS_PREFIX}a`, () => Promise.reject(new Error('unreachable')));
    expect([(await d.patch('a', { version: '1.36' })).status, await join()]).toEqual([500, 201]);
    await d.allowed(d.patch('a', { version: '1.36' }));
    expect(await join()).toBe(409);
    await change('a', { version: '1.37' });
    expect(await join()).toBe(201);
  });
});

test("a cluster's admission does not see the server's update of its authentication ConfigMap", async () => {
  await d.provision('a');
  const path = '/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic';
  const rule = { apiGroups: [''], apiVersions: ['v1'], operations: ['*'], resources: ['configmaps'] };
  const spec = { matchConstraints: { resourceRules: [rule] }, validations: [{ expression: 'false' }] };
  await d.allowed(d.inside('a', 'POST', `${path}ies`, { metadata: { name: 'p' }, spec }));
  const binding = { metadata: { name: 'p' }, spec: { policyName: 'p', validationActions: ['Deny'] } };
  await d.allowed(d.inside('a', 'POST', `${path}ybindings`, binding));
  const clientCA = (await authority('proxy')).certificate;
  await change('a', { settings: { authentication: { requestHeader: { clientCA, allowedNames: ['proxy'] } } } });
  const configMap = '/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication';
  expect((await d.allowed(d.inside('a', 'GET', configMap))).data['requestheader-allowed-names']).toBe('["proxy"]');
});

test('an earlier release does not undo the definitions of a later one', async () => {
  const version = { ...putJson('/gunwale/management', {}), value: new TextEncoder().encode('1000') };
  const operations = [version, { type: 'delete' as const, key: '/gunwale/management-digest' }];
  await deployment.system.keyspace().propose({ conditions: [], operations });
  await installManagement(new MemoryDeployment(deployment.env, deployment.storage));
  expect(new TextDecoder().decode((await d.records()).get('/gunwale/management')?.value)).toBe('1000');
});

test("an owner's first request in an isolate installs the current definitions", async () => {
  const key = '/gunwale/management-digest';
  await deployment.system.keyspace().propose({ conditions: [], operations: [{ type: 'delete', key }] });
  const request = new Request(`https://test${CLUSTERS}/live`, { headers: { authorization: 'Bearer ann' } });
  expect((await new MemoryDeployment(deployment.env, deployment.storage).fetch(request)).status).toBe(200);
  expect((await d.records()).has(key)).toBe(true);
});

describe('usage', () => {
  async function transferredBy(act: () => Promise<unknown>): Promise<number | undefined> {
    deployment.env.USAGE = new MemoryTelemetry().env.TELEMETRY;
    await act();
    await Promise.all(deployment.background);
    const [entry] = (await ledgerClient(deployment.env)!.query({ month: monthOf(Date.now()) })).entries;
    return entry?.totals.transferredRecords;
  }

  test("counts a version check, and a clone's against its source", async () => {
    expect(await transferredBy(() => d.allowed(d.patch('live?dryRun=All', { version: '1.37' })))).toBeGreaterThan(0);
    expect(await transferredBy(() => d.allowed(d.create('a', { from: 'live', version: '1.37' })))).toBeGreaterThan(0);
  });

  test('counts a large transfer before it ends, because a cancelled request never does', async () => {
    const meter = new TransferMeter({ deployment, tenant: await d.tenant('live') });
    expect(await transferredBy(async () => meter.add({ bytes: 1 << 20, records: 7 }))).toBe(7);
  });

  test('counts the objects that an operation writes', async () => {
    const tenant = await d.provision('a');
    const batch = { conditions: [], operations: [putJson('/registry/configmaps/default/a', {})] };
    expect(
      await transferredBy(() => metered({ deployment, tenant }, (counted) => counted.keyspace().propose(batch))),
    ).toBe(1);
  });

  test('keeps the last reading of a deleted cluster while the ledger is unreachable', async () => {
    await d.allowed(d.create('a'));
    const isolate = new MemoryDeployment(deployment.env, deployment.storage);
    const cluster = await d.read('a');
    Object.assign(deployment.env, {
      USAGE: { getByName: () => ({ fetch: async () => new Response(null, { status: 400 }) }) },
    });
    await closeAccount(isolate, cluster, initialRef(cluster));
    await sendUnsent(isolate, ledgerClient(deployment.env)!);
    expect((await d.records('/gunwale/unsent-usage/')).size).toBe(1);
  });
});

describe('runs', () => {
  const slots = (count: number, owner: (i: number) => string | undefined): Slot[] =>
    Array.from({ length: count }, (_, i) => ({ lane: 'change', owner: owner(i) }));

  test('are bounded for the operator, and for all owners together', () => {
    const admitted = (waiting: Slot[]): number => admitRuns(waiting, []).length;
    expect([admitted(slots(20, () => undefined)), admitted(slots(200, String))]).toEqual([8, 128]);
  });

  test('that keep failing are retried ever more slowly', async () => {
    await m.settle();
    const scheduler = new ClusterScheduler(
      deployment,
      () => undefined,
      async () => ({ dueAt: Infinity, failed: true }),
    );
    m.scheduler = scheduler;
    onTestFinished(() => m.restart());
    await deployment.requestReconcile('live');
    const delays: number[] = [];
    for (let i = 0; i < 3; i++) {
      await m.settle(delays.at(-1));
      delays.push(scheduler.nextDue - deployment.now().getTime());
    }
    expect(delays).toEqual([500, 1_000, 2_000]);
  });

  test("of a cluster in another jurisdiction are never left to system's object", async () => {
    await d.allowed(d.create('eu', { jurisdiction: 'eu' }));
    const stub = { fetch: async () => new Response(null, { status: 202 }) };
    const namespace = { getByName: () => stub, jurisdiction: () => namespace };
    const env = { ...deployment.env, LOOPS: namespace as never };
    const [apart, beside] = await readTargets(deployment, ['eu', 'live']);
    await expect(runRemotely(env, apart!, false)).rejects.toThrow('responded with 202');
    expect(await runRemotely(env, beside!, false)).toBeUndefined();
  });
});
