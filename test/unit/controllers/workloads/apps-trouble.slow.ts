/** ReplicaSets, Deployments, StatefulSets, DaemonSets and budgets, when writes are rejected or slow and specs change. */
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { attemptAll } from '../../../../src/controllers/runtime/write.ts';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { createNode, NODES, NOW, NS, PODS } from '../objects.ts';
import type { Call, Cluster } from '../support.ts';
import { APPS, items, setReady, template, workloadCluster } from './support.ts';

const CLAIMS = `${NS}/persistentvolumeclaims`;
const REVISIONS = `${APPS}/controllerrevisions`;
const BUDGETS = '/apis/policy/v1/namespaces/default/poddisruptionbudgets';
const ADMISSION = '/apis/admissionregistration.k8s.io/v1';
const selector = { matchLabels: { app: 'web' } };

let cluster: Cluster;
let workload: string;
beforeEach(async () => {
  cluster = await workloadCluster();
});

const withImage = (image: string, more: JsonObject = {}) =>
  template(undefined, { containers: [{ name: 'c', image }], schedulerName: 'none', ...more });

async function create(resource: string, spec: JsonObject) {
  workload = `${APPS}/${resource}/web`;
  await cluster.api.create(`${APPS}/${resource}`, {
    metadata: { name: 'web' },
    spec: { selector, template: withImage('a'), ...spec },
  });
  await cluster.settle();
}

async function patch(path: string, changes: JsonObject) {
  await cluster.api.mergePatch(path, changes);
  await cluster.settle();
}

const edit = (spec: JsonObject) => patch(workload, { spec });
const names = () => cluster.names(PODS);
const images = async () => (await items(cluster, PODS)).map(({ spec }) => spec.containers[0].image).join(' ');
const createsPod = ({ method, path }: Call) => method === 'POST' && path === PODS;

async function ready(...some: string[]) {
  for (const name of some) await setReady(cluster, name);
  await cluster.settle();
}

async function remove(path: string) {
  await cluster.api.delete(path, NOW);
  await cluster.settle();
}

function reject(test: (call: Call) => boolean) {
  cluster.intercept = (call) => (test(call) ? 'denied' : undefined);
}

/** Stalls the matching calls. The result lets them go, and waits for the loops to finish. */
function stall(test: (call: Call) => boolean) {
  const webhook = Promise.withResolvers<void>();
  cluster.intercept = (call) => (test(call) ? webhook.promise : undefined);
  return async () => {
    cluster.intercept = undefined;
    webhook.resolve();
    await expect.poll(() => cluster.pass(1_000).then(() => cluster.work()), { timeout: 30_000 }).toEqual([]);
  };
}

async function limitPods(pods: number) {
  await cluster.api.create(`${NS}/resourcequotas`, { metadata: { name: 'q' }, spec: { hard: { pods: String(pods) } } });
  await cluster.settle();
}

async function addPolicy(type: 'validating' | 'mutating', resource: string, spec: JsonObject, binding: JsonObject) {
  const resourceRules = [{ apiGroups: ['*'], apiVersions: ['v1'], operations: ['CREATE'], resources: [resource] }];
  const metadata = { name: 'p' };
  const matchConstraints = { resourceRules };
  await cluster.api.create(`${ADMISSION}/${type}admissionpolicies`, { metadata, spec: { matchConstraints, ...spec } });
  await cluster.api.create(`${ADMISSION}/${type}admissionpolicybindings`, {
    metadata,
    spec: { policyName: 'p', ...binding },
  });
}

it('slow writes give up their places', async () => {
  const last = Promise.withResolvers<void>();
  const started: number[] = [];
  const uncongested = { connection: { run: { congestion: { limit: Infinity } } } } as never;
  await attemptAll(uncongested, [...Array(40).keys()], (index) => {
    started.push(index);
    if (index === 39) last.resolve();
    return last.promise;
  });
  expect(started).toHaveLength(40);
});

describe('a Deployment', () => {
  it('retries rarely when a policy names each pod that it refuses', async () => {
    const validations = [{ expression: 'false', messageExpression: "'not ' + object.metadata.name + ', sorry'" }];
    await addPolicy('validating', 'pods', { validations }, { validationActions: ['Deny'] });
    await create('deployments', { replicas: 3 });
    await cluster.pass(45_000);
    expect((await cluster.events()).join()).toMatch(/FailedCreate: .* not web-\w+-\w{5}, sorry/);
    cluster.calls.length = 0;
    await cluster.pass(30_000);
    expect(cluster.calls.filter(createsPod)).toHaveLength(1);
  });

  it('uses a raised quota soon, whatever failed before its last success', async () => {
    await limitPods(3);
    await create('deployments', { replicas: 4 });
    for (const name of await names()) await ready(name);
    await cluster.pass(300_000);
    await edit({ replicas: 3 });
    await edit({ replicas: 4 });
    expect(await names()).toHaveLength(3);
    await patch(`${NS}/resourcequotas/q`, { spec: { hard: { pods: '4' } } });
    await cluster.pass(1_000);
    expect(await names()).toHaveLength(4);
  });

  it('stops creating pods for a size that changed while a write was slow', async () => {
    const release = stall(createsPod);
    await create('replicasets', { replicas: 20 });
    await edit({ replicas: 1 });
    await release();
    expect(cluster.calls.filter(createsPod)).toHaveLength(1);
  });

  it('removes the old pod on the node that has a new one', async () => {
    const bind = (name: string, node: string) =>
      cluster.api.create(`${PODS}/${name}/binding`, { metadata: { name }, target: { name: node } });
    for (const node of ['n0', 'n1', 'n2']) await createNode(cluster, node);
    await create('deployments', { replicas: 3, strategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } } });
    const old = await names();
    for (const [i, name] of old.entries()) {
      await bind(name, `n${i}`);
      await ready(name);
      await cluster.pass(i === 0 ? 8_000 : 1_000);
    }
    await edit({ template: withImage('b') });
    const added = (await names()).find((name) => !old.includes(name))!;
    await bind(added, 'n0');
    await ready(added);
    const deleted = (await items(cluster, PODS)).filter(({ metadata }) => metadata.deletionTimestamp);
    expect(deleted.map(({ spec }) => spec.nodeName)).toEqual(['n0']);
  });

  it('deletes old sets although one of them and its status cannot be written', async () => {
    await create('deployments', { replicas: 0 });
    const [first] = await cluster.names(`${APPS}/replicasets`);
    for (const image of ['b', 'c']) await edit({ template: withImage(image) });
    reject(({ path }) => path.endsWith(first!) || path === `${workload}/status`);
    await edit({ revisionHistoryLimit: 0 });
    const left = await items(cluster, `${APPS}/replicasets`);
    expect(left.map(({ spec }) => spec.template.spec.containers[0].image).sort()).toEqual(['a', 'c']);
  });

  it('scales one set and reports its status although another cannot be updated', async () => {
    await create('deployments', { replicas: 2, strategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } } });
    const [first] = await cluster.names(`${APPS}/replicasets`);
    await edit({ template: withImage('b') });
    reject(({ path }) => path.endsWith(first!));
    await edit({ replicas: 0 });
    expect(await images()).toBe('a a');
    expect((await cluster.find(workload)).status).toMatchObject({ observedGeneration: 3, replicas: 2 });
  });

  it('has its budget recounted when it grows under a full quota', async () => {
    await limitPods(3);
    await create('deployments', { replicas: 3 });
    await cluster.api.create(BUDGETS, { metadata: { name: 'b' }, spec: { selector, maxUnavailable: 1 } });
    await ready(...(await names()));
    await patch(`${workload}/scale`, { spec: { replicas: 6 } });
    expect((await cluster.find(`${BUDGETS}/b`)).status).toMatchObject({ expectedPods: 6, disruptionsAllowed: 0 });
    const [name] = await names();
    const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } };
    await expect(cluster.api.create(`${PODS}/${name}/eviction`, eviction)).rejects.toMatchObject({ code: 429 });
  });
});

describe('a StatefulSet', () => {
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec }];
  const deleting = { volumeClaimTemplates, persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' } };
  const parallel = { podManagementPolicy: 'Parallel' };
  const bound = (image: string) => withImage(image, { nodeName: 'n' });
  const claimUid = async () => (await cluster.find(`${CLAIMS}/data-web-1`))?.metadata.uid;
  const terminating = async () =>
    (await items(cluster, PODS)).flatMap(({ metadata }) => (metadata.deletionTimestamp ? [metadata.name] : []));
  const updatesClaim = ({ method, path }: Call) => method === 'PUT' && path.startsWith(CLAIMS);

  async function start(replicas: number, more: JsonObject) {
    await createNode(cluster, 'n');
    await create('statefulsets', { replicas, template: bound('a'), ...more });
    for (let ordinal = 0; ordinal < replicas; ordinal++) await ready(`web-${ordinal}`);
  }

  it.each([false, true])('keeps a claim when a rollout reverts a scale-down (rejected: %s)', async (isRejected) => {
    await start(3, deleting);
    const uid = await claimUid();
    await edit({ replicas: 1 });
    await setReady(cluster, 'web-1', false);
    if (isRejected) reject(updatesClaim);
    await edit({ replicas: 2, template: bound('b') });
    await remove(`${PODS}/web-2`);
    await ready('web-1');
    if (isRejected) {
      expect(await terminating()).toEqual([]);
      cluster.intercept = undefined;
      await cluster.pass(5_000);
    }
    expect(await terminating()).toEqual(['web-1']);
    await remove(`${PODS}/web-1`);
    expect([await images(), await claimUid()]).toEqual(['a b', uid]);
  });

  it('keeps the claim of a terminating pod that is wanted again', async () => {
    await start(2, { ...deleting, ...parallel });
    const uid = await claimUid();
    await edit({ replicas: 1 });
    await edit({ replicas: 2 });
    await remove(`${PODS}/web-1`);
    expect([await names(), await claimUid()]).toEqual([['web-0', 'web-1'], uid]);
  });

  it('keeps a pod and its claim when a scale-down is reverted during a slow write', async () => {
    await start(2, deleting);
    const release = stall(updatesClaim);
    await edit({ replicas: 1 });
    await edit({ replicas: 2 });
    cluster.intercept = undefined;
    const owners = async () => (await cluster.find(`${CLAIMS}/data-web-1`)).metadata.ownerReferences;
    const updates = () => cluster.calls.filter(updatesClaim).length;
    await release();
    expect([await terminating(), await owners(), updates()]).toEqual([[], undefined, 2]);
  });

  it('creates a pod although its claim cannot be updated, and on time although its status cannot', async () => {
    await cluster.api.create(CLAIMS, { metadata: { name: 'data-web-0' }, spec });
    reject((call) => updatesClaim(call) || call.path === `${APPS}/statefulsets/web/status`);
    const persistentVolumeClaimRetentionPolicy = { whenDeleted: 'Delete' };
    const more = { volumeClaimTemplates, persistentVolumeClaimRetentionPolicy };
    await create('statefulsets', { replicas: 2, minReadySeconds: 40, ...more });
    await ready('web-0');
    await cluster.pass(40_000);
    expect(await names()).toEqual(['web-0', 'web-1']);
  });

  it('in parallel goes on beside a rejected pod, but replaces none until that exists', async () => {
    await create('statefulsets', { replicas: 1, ...parallel });
    reject((call) => createsPod(call) && call.body.includes('"web-1"'));
    await edit({ replicas: 3 });
    await ready('web-0', 'web-2');
    await edit({ template: withImage('b') });
    expect(await images()).toBe('a a');
    reject(({ method, path }) => method === 'DELETE' && path === `${PODS}/web-2`);
    await edit({ replicas: 0 });
    expect(await names()).toEqual(['web-2']);
  });

  it('makes one revision of a template when admission edits it', async () => {
    const expression = '[JSONPatch{op: "add", path: "/data/spec/template/spec/hostname", value: "h"}]';
    const mutations = [{ patchType: 'JSONPatch', jsonPatch: { expression } }];
    await addPolicy('mutating', 'controllerrevisions', { mutations, reinvocationPolicy: 'Never' }, {});
    await create('statefulsets', { replicas: 1 });
    cluster.evict();
    await ready('web-0');
    expect(await items(cluster, REVISIONS)).toMatchObject([
      { data: { spec: { template: { spec: { hostname: 'h' } } } } },
    ]);
    expect(cluster.calls.filter(createsPod)).toHaveLength(1);
    await remove(workload);
    expect(cluster.notes.join()).not.toContain('web');
  });

  it('deletes revisions after one that it cannot delete', async () => {
    await create('statefulsets', { replicas: 0 });
    const [first] = await cluster.names(REVISIONS);
    for (const image of ['b', 'c']) await edit({ template: withImage(image) });
    reject(({ path }) => path.endsWith(first!));
    await edit({ revisionHistoryLimit: 0 });
    expect((await items(cluster, REVISIONS)).map(({ revision }) => revision).sort()).toEqual([1, 3]);
  });

  it('and its budget read no more records for a step at ten times the pods', async () => {
    await cluster.api.create(BUDGETS, { metadata: { name: 'b' }, spec: { selector, maxUnavailable: 1 } });
    await create('statefulsets', { replicas: 0, volumeClaimTemplates, ...parallel });
    const recordsRead = async (replicas: number) => {
      await edit({ replicas });
      await ready('web-0');
      const list = vi.spyOn(cluster.keyspace, 'list');
      await setReady(cluster, 'web-0', false);
      await cluster.settle();
      const pages = list.mock.settledResults.flatMap((result) => (result.type === 'fulfilled' ? [result.value] : []));
      list.mockRestore();
      return pages.flatMap(({ records }) => records).length;
    };
    const few = await recordsRead(2);
    expect(few).toBeGreaterThan(0);
    expect(await recordsRead(20)).toBeLessThanOrEqual(1.5 * few);
  });
});

describe('a DaemonSet', () => {
  const byNode = async (): Promise<Record<string, { name: string; image: string }>> =>
    Object.fromEntries(
      (await items(cluster, PODS)).map(({ metadata: { name }, spec }) => {
        const [term] = spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms;
        return [term.matchFields[0].values[0], { name, image: spec.containers[0].image }];
      }),
    );

  beforeEach(async () => {
    for (const node of ['n0', 'n1']) {
      await createNode(cluster, node);
      await patch(`${NODES}/${node}`, { spec: { taints: null } });
    }
  });

  it('serves the other nodes when the pod of the first cannot be created or deleted', async () => {
    reject((call) => createsPod(call) && call.body.includes('"n0"'));
    await create('daemonsets', {});
    expect(Object.keys(await byNode())).toEqual(['n1']);
    cluster.intercept = undefined;
    await cluster.pass(1_000);
    await ready(...(await names()));
    const { name } = (await byNode()).n0!;
    reject(({ method, path }) => method === 'DELETE' && path.endsWith(name));
    await edit({ template: withImage('b') });
    await cluster.pass(1_000);
    expect(await byNode()).toMatchObject({ n0: { image: 'a' }, n1: { image: 'b' } });
  });

  it('delays failed pods without events, until its spec changes or half an hour passes', async () => {
    reject(({ path }) => path.includes('/events'));
    await create('daemonsets', {});
    const isReplacedAtOnce = async () => {
      const { name } = (await byNode()).n0!;
      await patch(`${PODS}/${name}/status`, { status: { phase: 'Failed' } });
      const isReplaced = !(await names()).includes(name);
      await cluster.pass(isReplaced ? 0 : 1_000);
      expect(await names()).not.toContain(name);
      return isReplaced;
    };
    expect([await isReplacedAtOnce(), await isReplacedAtOnce()]).toEqual([true, false]);
    await edit({ revisionHistoryLimit: 5 });
    expect([await isReplacedAtOnce(), await isReplacedAtOnce()]).toEqual([true, false]);
    cluster.outage(1_801_000);
    expect([await isReplacedAtOnce(), await isReplacedAtOnce()]).toEqual([true, false]);
    await remove(workload);
    expect(cluster.notes.join()).not.toContain('web');
  });
});
