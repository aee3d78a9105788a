/** The writes of one decision share a proposal, and a dependent one never commits without those before it. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { DirectRequest } from '../../../../src/apiserver/request/direct.ts';
import { HOLD_MS } from '../../../../src/controllers/runtime/joint-commit.ts';
import { canFollow } from '../../../../src/protocol/storage/joined-batch.ts';
import {
  type Batch,
  keysOf,
  NoSpaceError,
  OutcomeUnknownError,
  type ProposeResult,
} from '../../../../src/protocol/storage/keyspace.ts';
import { NS, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { APPS, items, template, workloadCluster } from './support.ts';

const [SETS, DEPLOYMENT] = [`${APPS}/replicasets`, `${APPS}/deployments/web`];
const SET = `${SETS}/web`;
const ADMISSION = '/apis/admissionregistration.k8s.io/v1';
const spec = (replicas: number, pod = {}) => ({
  replicas,
  selector: { matchLabels: { app: 'web' } },
  template: template(undefined, pod),
});

let cluster: Cluster;
/** The resources that each committed proposal wrote, if pods or workloads are among them. */
let commits: string[][];
/** The sum of the sets' sizes after each commit. */
let totals: number[];
/** The most pods that existed at once, without the terminating ones. */
let mostPods: number;
/** Runs in place of the next proposal that writes several objects. */
let onJoined: ((batch: Batch, send: () => Promise<ProposeResult>) => Promise<ProposeResult>) | undefined;

/** Otherwise a busy machine could divide a proposal. */
let ignoresHoldTime: boolean;

const resourcesOf = (batch: Batch) => [...new Set(keysOf(batch))].map((key) => key.split('/')[2]!);

async function start(settings = {}) {
  cluster = await workloadCluster(settings);
  await cluster.pass(2_000);
  [commits, totals, mostPods, onJoined, ignoresHoldTime] = [[], [], 0, undefined, true];
  const { setTimeout: later } = globalThis;
  vi.spyOn(globalThis, 'setTimeout').mockImplementation((callback, ms) =>
    later(callback, ms === HOLD_MS && ignoresHoldTime ? 60_000 : ms),
  );
  const propose = cluster.keyspace.propose.bind(cluster.keyspace);
  const [sizes, pods] = [new Map<string, number>(), new Set<string>()];
  vi.spyOn(cluster.keyspace, 'propose').mockImplementation(async (batch, policy) => {
    const resources = resourcesOf(batch);
    const send = async () => {
      const result = await propose(batch, policy);
      if (!result.ok || !resources.some((one) => /pods|replicasets|deployments/.test(one))) return result;
      commits.push(resources);
      for (const one of batch.operations) {
        if (one.type !== 'put' || !/\/(pods|replicasets)\//.test(one.key)) continue;
        const { metadata, spec } = JSON.parse(new TextDecoder().decode(one.value));
        if (one.key.includes('/pods/')) {
          pods[metadata.deletionTimestamp ? 'delete' : 'add'](one.key);
          mostPods = Math.max(mostPods, pods.size);
          continue;
        }
        sizes.set(one.key, spec.replicas);
        totals.push([...sizes.values()].reduce((sum, size) => sum + size));
      }
      return result;
    };
    const hook = resources.length > 1 ? onJoined : undefined;
    if (hook !== undefined) onJoined = undefined;
    return hook === undefined ? send() : hook(batch, send);
  });
}

afterEach(() => {
  vi.restoreAllMocks();
});

async function createSet(replicas: number, pod = {}) {
  await cluster.api.create(SETS, {
    metadata: { name: 'web' },
    spec: spec(replicas, { schedulerName: 'none', ...pod }),
  });
  commits = [];
}

const status = async () => (await cluster.find(SET)).status;

async function deny(resource: string, expression: string) {
  const rule = { apiGroups: ['*'], apiVersions: ['*'], operations: ['CREATE', 'UPDATE'], resources: [resource] };
  const validations = [{ expression: `!(${expression})`, message: 'not here' }];
  await cluster.api.create(`${ADMISSION}/validatingadmissionpolicies`, {
    metadata: { name: 'deny' },
    spec: { matchConstraints: { resourceRules: [rule] }, validations },
  });
  await cluster.api.create(`${ADMISSION}/validatingadmissionpolicybindings`, {
    metadata: { name: 'deny' },
    spec: { policyName: 'deny', validationActions: ['Deny'] },
  });
}

describe('a ReplicaSet', () => {
  beforeEach(() => start());

  test('commits its pods and the status that counts them in one proposal', async () => {
    await createSet(3);
    await cluster.settle();
    expect(commits).toEqual([['pods', 'pods', 'pods', 'replicasets']]);
    expect(await status()).toMatchObject({ replicas: 3, fullyLabeledReplicas: 3, observedGeneration: 1 });
    const versions = [...(await items(cluster, PODS)), await cluster.find(SET)].map(
      (one) => one.metadata.resourceVersion,
    );
    expect(new Set(versions).size).toBe(4);

    await cluster.api.mergePatch(SET, { spec: { replicas: 1 } });
    commits = [];
    await cluster.settle();
    expect(commits).toEqual([['pods', 'pods', 'replicasets']]);
    expect(await status()).toMatchObject({ replicas: 1, terminatingReplicas: 0, observedGeneration: 2 });
  });

  test('reports nothing before the commit', async () => {
    await createSet(2);
    let before: unknown;
    onJoined = async (_, send) => {
      await new Promise((resolve) => setImmediate(resolve));
      before = [await cluster.names(PODS), await cluster.events(), await status()];
      return send();
    };
    await cluster.settle();
    expect(before).toEqual([[], [], { replicas: 0 }]);
    expect(await cluster.events()).toHaveLength(2);
  });

  test('has its pods admitted again if the policy changes while they are held', async () => {
    await createSet(2);
    onJoined = (_, send) => deny('pods', 'true').then(send);
    await cluster.settle();
    expect(await cluster.names(PODS)).toEqual([]);
    expect(await status()).toMatchObject({ replicas: 0, conditions: [{ reason: 'FailedCreate' }] });
    expect(commits).toEqual([['replicasets']]);
    expect(await cluster.events()).toEqual([expect.stringMatching(/^FailedCreate: .*not here/)]);
  });

  test('gets its pods although its status is outdated', async () => {
    await createSet(2);
    onJoined = (_, send) => cluster.api.mergePatch(SET, { metadata: { labels: { a: 'b' } } }).then(send);
    await cluster.settle();
    expect(cluster.calls.filter(({ method, path }) => method === 'POST' && path === PODS)).toHaveLength(2);
    expect([(await cluster.names(PODS)).length, (await status()).replicas]).toEqual([2, 2]);
    expect((await cluster.find(SET)).metadata.labels).toMatchObject({ a: 'b' });
  });

  test('gets its pods while the admission of its status hangs', async () => {
    await createSet(2);
    ignoresHoldTime = false;
    const webhook = Promise.withResolvers<void>();
    cluster.intercept = ({ path }) => (path === `${SET}/status` ? webhook.promise : undefined);
    const settled = cluster.settle();
    await expect.poll(() => cluster.names(PODS), { timeout: 5_000 }).toHaveLength(2);
    webhook.resolve();
    await settled;
    await expect.poll(async () => (await status()).replicas).toBe(2);
  });

  test('stays within a quota, and is charged for every pod', async () => {
    await cluster.api.create(`${NS}/resourcequotas`, { metadata: { name: 'q' }, spec: { hard: { pods: '3' } } });
    await cluster.settle();
    await createSet(10);
    await cluster.settle();
    expect(await cluster.names(PODS)).toHaveLength(3);
    expect((await cluster.find(`${NS}/resourcequotas/q`)).status.used).toEqual({ pods: '3' });
    expect(commits.slice(0, 3)).toEqual(Array(3).fill(['pods', 'resourcequotas']));
    const [first] = cluster.calls.filter(({ path }) => path === `${SET}/status`);
    expect(JSON.parse(first!.body).status).toMatchObject({ replicas: 3, conditions: [{ reason: 'FailedCreate' }] });
  });

  test('holds at most 512 KiB', async () => {
    await createSet(12, { containers: [{ name: 'c', image: 'i', args: ['x'.repeat(100 << 10)] }] });
    await cluster.settle();
    expect(Math.max(...commits.map(({ length }) => length))).toBe(5);
    expect((await status()).replicas).toBe(12);
  });

  test('keeps no operation that has committed', async () => {
    await createSet(40, { containers: [{ name: 'c', image: 'i', args: ['x'.repeat(100 << 10)] }] });
    await cluster.settle();
    await cluster.api.mergePatch(SET, { spec: { replicas: 0 } });
    vi.mocked(cluster.keyspace.propose).mockRestore();
    setFlagsFromString('--expose-gc');
    const propose = cluster.keyspace.propose.bind(cluster.keyspace);
    const sent: WeakRef<object>[] = [];
    let kept: number | undefined;
    cluster.keyspace.propose = async (batch, policy) => {
      if (resourcesOf(batch).includes('replicasets') && kept === undefined) {
        await nextTurn();
        runInNewContext('gc')();
        kept = sent.filter((one) => one.deref() !== undefined).length;
      }
      if (resourcesOf(batch).includes('pods')) sent.push(new WeakRef(batch.operations[0]!));
      return propose(batch, policy);
    };
    await cluster.settle();
    expect(sent.length).toBeGreaterThan(30);
    expect(kept).toBeLessThan(3);
  });

  test('does not send its pods again after an unknown outcome', async () => {
    await createSet(2);
    onJoined = (_, send) => send().then(() => Promise.reject(new OutcomeUnknownError('no response')));
    await cluster.settle();
    await cluster.pass(5_000);
    expect(commits.flat().filter((resource) => resource === 'pods')).toHaveLength(2);
    expect(await status()).toEqual({
      replicas: 2,
      fullyLabeledReplicas: 2,
      terminatingReplicas: 0,
      observedGeneration: 1,
    });
  });

  test('still deletes pods when storage is full', async () => {
    await createSet(2);
    await cluster.settle();
    await cluster.api.mergePatch(SET, { spec: { replicas: 0 } });
    onJoined = () => Promise.reject(new NoSpaceError('full'));
    await cluster.settle();
    expect(cluster.calls.filter(({ method }) => method === 'DELETE')).toHaveLength(2);
    expect(await cluster.names(PODS)).toEqual([]);
    expect(await cluster.events()).not.toContainEqual(expect.stringContaining('Failed'));
  });
});

describe('a rolling update', () => {
  const oldSet = async () => (await items(cluster, SETS)).find((set) => !set.spec.template.metadata.annotations);
  const update = () =>
    cluster.api.mergePatch(DEPLOYMENT, { spec: { template: { metadata: { annotations: { v: '2' } } } } });
  const sizes = async () => (await items(cluster, SETS)).map((set) => set.spec.replicas).sort();

  beforeEach(async () => {
    await start({ simulatedNodes: 2 });
    await cluster.api.create(`${APPS}/deployments`, { metadata: { name: 'web' }, spec: spec(8) });
    await cluster.settle();
  });

  test('creates the new set and shrinks the old one in one proposal', async () => {
    commits = [];
    await update();
    await cluster.settle();
    expect(commits.slice(0, 2)).toEqual([['deployments'], ['replicasets', 'replicasets', 'deployments']]);
    expect(await sizes()).toEqual([0, 8]);
  });

  test.each([
    [2, 2],
    [0, 3],
  ])('never has more pods than a surge of %i allows', async (maxSurge, maxUnavailable) => {
    await cluster.api.mergePatch(DEPLOYMENT, { spec: { strategy: { rollingUpdate: { maxSurge, maxUnavailable } } } });
    await cluster.settle();
    await update();
    await cluster.settle();
    expect([Math.max(...totals), mostPods, await sizes()]).toEqual([8 + maxSurge, 8 + maxSurge, [0, 8]]);
  });

  test('keeps its surge if the old set changes before its scale-down commits', async () => {
    const { metadata } = await oldSet();
    const label = { metadata: { labels: { a: 'b' } } };
    onJoined = (_, send) => cluster.api.mergePatch(`${SETS}/${metadata.name}`, label).then(send);
    await update();
    await cluster.settle();
    await cluster.pass(5_000);
    expect((await oldSet()).metadata.labels.a).toBe('b');
    expect([Math.max(...totals), await sizes()]).toEqual([10, [0, 8]]);
  });

  test('keeps its surge if admission undoes the scale-down', async () => {
    const rule = { apiGroups: ['apps'], apiVersions: ['*'], operations: ['UPDATE'], resources: ['replicasets'] };
    const expression = '[JSONPatch{op: "replace", path: "/spec/replicas", value: oldObject.spec.replicas}]';
    await cluster.api.create(`${ADMISSION}/mutatingadmissionpolicies`, {
      metadata: { name: 'keep' },
      spec: {
        matchConstraints: { resourceRules: [rule] },
        matchConditions: [{ name: 'shrinks', expression: 'object.spec.replicas < oldObject.spec.replicas' }],
        reinvocationPolicy: 'Never',
        mutations: [{ patchType: 'JSONPatch', jsonPatch: { expression } }],
      },
    });
    await cluster.api.create(`${ADMISSION}/mutatingadmissionpolicybindings`, {
      metadata: { name: 'keep' },
      spec: { policyName: 'keep' },
    });
    await update();
    await cluster.settle();
    await cluster.pass(5_000);
    expect([mostPods, await sizes()]).toEqual([10, [2, 8]]);
  });

  test('keeps its surge if the scale-down is rejected', async () => {
    await deny('replicasets', 'oldObject != null && object.spec.replicas < oldObject.spec.replicas');
    await update();
    await cluster.settle();
    expect(await sizes()).toEqual([2, 8]);
    expect(await cluster.events()).toContainEqual(expect.stringMatching(/^FailedSync: .*not here/));
  });

  test('gives up no old pod if the new set is rejected after it was held', async () => {
    onJoined = (_, send) => deny('replicasets', 'oldObject == null').then(send);
    await update();
    await cluster.settle();
    expect(await sizes()).toEqual([8]);
    expect(await cluster.events()).toContainEqual(expect.stringContaining('not here'));
  });

  test('reaches the same state with a server in another isolate', async () => {
    const { api } = cluster.connection;
    cluster.connection.api = (request) => {
      const { method, url, headers, directBody } = request as DirectRequest;
      return api(new DirectRequest(method, url, Object.fromEntries(headers), directBody));
    };
    commits = [];
    await update();
    await cluster.settle();
    await cluster.pass(5_000);
    expect(commits.filter(({ length }) => length > 1)).toEqual([]);
    expect([Math.max(...totals), await sizes()]).toEqual([10, [0, 8]]);
  });

  test('starts no further pod while the deletions of its old set hang, and shows its counts', async () => {
    ignoresHoldTime = false;
    const webhook = Promise.withResolvers<void>();
    cluster.intercept = ({ method }) => (method === 'DELETE' ? webhook.promise : undefined);
    await update();
    const settled = cluster.settle();
    const available = async () => {
      await cluster.pass(1_000);
      return (await cluster.find(DEPLOYMENT)).status.availableReplicas;
    };
    await expect.poll(available, { timeout: 10_000 }).toBe(10);
    expect(await sizes()).toEqual([2, 6]);
    cluster.intercept = undefined;
    webhook.resolve();
    await settled;
    await expect.poll(() => cluster.settle().then(sizes)).toEqual([0, 8]);
    await cluster.settle();
    expect(mostPods).toBe(10);
  });
});

test('a batch cannot follow one that writes what it tests or writes', () => {
  const batch = (tested: string): Batch => ({
    conditions: [{ type: 'unchanged', key: tested, revision: 1 }],
    operations: [{ type: 'delete', key: '/own' }],
  });
  expect([['/a/b'], ['/a/bc'], ['/own']].map((keys) => canFollow(batch('/a/b'), keys))).toEqual([false, true, false]);
  expect([['/a/b'], ['/b/a']].map((keys) => canFollow(batch('/a/'), keys))).toEqual([false, true]);
});
