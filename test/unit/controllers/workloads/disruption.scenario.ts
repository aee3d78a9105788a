import { beforeEach, expect, test } from 'vitest';
import { budgetTerm } from '../../../../src/apiserver/resources/controlled.ts';
import { workloadWork } from '../../../../src/apiserver/resources/workload-triggers/index.ts';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { NS, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { APPS, lookAgain, revisionOf, setReady, template, workloadCluster } from './support.ts';

const BUDGETS = '/apis/policy/v1/namespaces/default/poddisruptionbudgets';
const selector = { matchLabels: { app: 'web' } };

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster();
});

async function createBudget(spec: JsonObject, name = 'b') {
  await cluster.api.create(BUDGETS, { kind: 'PodDisruptionBudget', metadata: { name }, spec: { selector, ...spec } });
  await cluster.settle();
}

async function addPod(name: string, metadata: JsonObject = {}) {
  const { spec } = template(undefined, { schedulerName: 'none' });
  await cluster.api.create(PODS, { spec, metadata: { name, labels: { app: 'web' }, ...metadata } });
  await setReady(cluster, name);
  await cluster.settle();
}

/** A pod that an object controls, which is created first. */
async function addOwnedPod(path: string, owner: JsonObject) {
  const { apiVersion, kind, metadata } = await cluster.api.create(path, { metadata: { name: 'o' }, ...owner });
  await addPod('p', { ownerReferences: [{ apiVersion, kind, name: 'o', uid: metadata.uid, controller: true }] });
}

const status = async () => (await cluster.find(`${BUDGETS}/b`)).status;
async function counts() {
  const { expectedPods, desiredHealthy, currentHealthy, disruptionsAllowed } = await status();
  return [expectedPods, desiredHealthy, currentHealthy, disruptionsAllowed];
}
const evict = (name: string) =>
  cluster.api.create(`${PODS}/${name}/eviction`, { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } });

test('a budget follows its pods, and lets as many be evicted as it can spare', async () => {
  await createBudget({ minAvailable: 1 });
  expect(await counts()).toEqual([0, 1, 0, 0]);
  expect(await cluster.events()).toEqual(['NoPods: No matching pods found']);
  for (const name of ['a', 'b', 'c']) await addPod(name);
  await cluster.api.mergePatch(`${PODS}/c`, { metadata: { labels: { app: 'other' } } });
  await cluster.idle();
  expect(await status()).toEqual({
    observedGeneration: 1,
    expectedPods: 2,
    desiredHealthy: 1,
    currentHealthy: 2,
    disruptionsAllowed: 1,
    conditions: [
      {
        type: 'DisruptionAllowed',
        status: 'True',
        observedGeneration: 1,
        lastTransitionTime: '2026-11-29T12:00:00Z',
        reason: 'SufficientPods',
        message: '',
      },
    ],
  });
  await evict('a');
  await cluster.idle();
  expect(await status()).not.toHaveProperty('disruptedPods');
  await expect(evict('b')).rejects.toMatchObject({ code: 429 });
  const settled = await revisionOf(cluster);
  await lookAgain(cluster);
  // The two writes of the bootstrap marker.
  expect(await revisionOf(cluster)).toBe(settled + 2);
  await setReady(cluster, 'b', false);
  await cluster.idle();
  expect(await counts()).toEqual([1, 1, 0, 0]);
});

test.each([
  [{ maxUnavailable: 1 }, [3, 2, 3, 1]],
  [{ maxUnavailable: '34%' }, [3, 1, 3, 2]],
  [{ maxUnavailable: 9 }, [3, 0, 3, 3]],
  [{ minAvailable: '34%' }, [3, 2, 3, 1]],
  [{ minAvailable: 1, selector: {} }, [4, 1, 3, 2]],
  [{ minAvailable: 1, selector: null }, [0, 1, 0, 0]],
  [{}, [0, 0, 3, 0]],
])('%j counts a Deployment in a rollout once', async (spec, expected) => {
  await cluster.api.create(`${APPS}/deployments`, {
    metadata: { name: 'web' },
    spec: { replicas: 3, selector, template: template() },
  });
  await cluster.settle();
  for (const name of await cluster.names(PODS)) await setReady(cluster, name);
  await cluster.api.mergePatch(`${APPS}/deployments/web`, { spec: { template: { spec: { hostname: 'h' } } } });
  await createBudget(spec);
  expect(await counts()).toEqual(expected);
});

test.each([
  [`${NS}/replicationcontrollers`, { template: template() }],
  [`${APPS}/replicasets`, { selector, template: template() }],
  [`${APPS}/statefulsets`, { selector, template: template() }],
])('the scale of %s is expected', async (path, spec) => {
  await cluster.restart({ workloadControllers: false });
  await addOwnedPod(path, { spec: { replicas: 2, ...spec } });
  await createBudget({ maxUnavailable: 1 });
  await cluster.restart({ workloadControllers: true });
  expect((await status()).expectedPods).toBe(2);
});

test.each([
  [{ scale: { specReplicasPath: '.spec.size', statusReplicasPath: '.status.size' } }, 5, ''],
  [{}, 0, 'herds.example.com does not implement the scale subresource'],
])('a custom owner with the subresources %j', async (subresources, expectedPods, message) => {
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
  await cluster.api.create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'herds.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { plural: 'herds', kind: 'Herd' },
      versions: [{ name: 'v1', served: true, storage: true, schema, subresources }],
    },
  });
  await cluster.settle();
  const herd = { apiVersion: 'example.com/v1', kind: 'Herd', spec: { size: 5 } };
  await addOwnedPod('/apis/example.com/v1/namespaces/default/herds', herd);
  await createBudget({ maxUnavailable: 1 });
  await cluster.idle();
  const reason = message ? 'SyncFailed' : 'InsufficientPods';
  expect(await status()).toMatchObject({ expectedPods, disruptionsAllowed: 0, conditions: [{ reason, message }] });
  const event = `CalculateExpectedPodCountFailed: Failed to calculate the number of expected pods: ${message}`;
  expect(await cluster.events()).toEqual(message ? [event] : []);
});

test('unmanaged pods and overlapping budgets are reported', async () => {
  await addPod('a');
  await createBudget({ maxUnavailable: 1 });
  await createBudget({ minAvailable: 1 }, 'c');
  await setReady(cluster, 'a', false);
  await cluster.idle();
  expect(await cluster.events()).toEqual([
    'MultiplePodDisruptionBudgets: Pod "default"/"a" matches multiple PodDisruptionBudgets.  Chose "b" arbitrarily.',
    expect.stringContaining(
      '(selector: &LabelSelector{MatchLabels:map[string]string{app: web,},MatchExpressions:[]LabelSelectorRequirement{},}) were found to be unmanaged',
    ),
  ]);
});

test('an eviction that deletes nothing is forgotten after two minutes', async () => {
  await addPod('a');
  await createBudget({ minAvailable: 0 });
  const time = '2026-11-29T12:00:00Z';
  await cluster.api.mergePatch(`${BUDGETS}/b/status`, { status: { disruptedPods: { a: time, gone: time } } });
  const { conditions } = (await cluster.find(`${PODS}/a`)).status;
  const mark = { type: 'DisruptionTarget', status: 'True', lastTransitionTime: time, reason: 'EvictionByEvictionAPI' };
  await cluster.api.mergePatch(`${PODS}/a/status`, { status: { conditions: [...conditions, mark] } });
  await cluster.settle();
  await cluster.pass(119_000);
  expect((await status()).disruptedPods).toEqual({ a: time });
  expect(await counts()).toEqual([1, 0, 0, 0]);
  expect((await cluster.find(`${PODS}/a`)).status.conditions[1]).toMatchObject(mark);
  cluster.evict();
  await cluster.idle(1000);
  expect(await counts()).toEqual([1, 0, 1, 1]);
  expect(await cluster.events()).toEqual(["NotDeleted: Pod was expected by PDB default/b to be deleted but it wasn't"]);
  expect((await cluster.find(`${PODS}/a`)).status.conditions[1]).toEqual({
    type: 'DisruptionTarget',
    observedGeneration: 1,
    status: 'False',
    lastProbeTime: null,
    lastTransitionTime: '2026-11-29T12:02:00Z',
  });
});

test('any write of a pod makes work, but only where there are budgets', async () => {
  await addPod('a');
  const object = await cluster.find(`${PODS}/a`);
  const termsOf = (old: typeof object) =>
    workloadWork({ object, old }, cluster.connection.config)
      .filter(({ item }) => item.startsWith('disruption'))
      .map(({ ifTerm }) => ifTerm);
  expect(termsOf(undefined)).toEqual([budgetTerm(object)]);
  expect(termsOf({ ...object, status: { ...object.status, podIP: '10.1.0.1' } })).toEqual([budgetTerm(object)]);
});

test('a budget stored without the index term follows its pods', async () => {
  await createBudget({ minAvailable: 1 });
  const key = '/registry/poddisruptionbudgets/default/b';
  const { value, meta } = (await cluster.keyspace.get([key], { type: 'linearizable' })).records[0]!;
  await cluster.keyspace.propose({
    conditions: [],
    operations: [{ type: 'put', key, value, meta: { ...meta, terms: [] } }],
  });
  await cluster.pass(60_000);
  await lookAgain(cluster);
  await cluster.idle(1000);
  await addPod('b');
  expect(await counts()).toEqual([1, 1, 1, 0]);
});
