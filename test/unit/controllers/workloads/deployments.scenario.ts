import { beforeEach, expect, test } from 'vitest';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { NS, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { APPS, items, lookAgain, revisionOf, setReady, template, workloadCluster } from './support.ts';

const WEB = `${APPS}/deployments/web`;
const SETS = `${APPS}/replicasets`;
const KEY = 'deployment.kubernetes.io/';
const selector = { matchLabels: { app: 'web' } };

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster();
});

const withImage = (image: string, more: JsonObject = {}) =>
  template(undefined, { containers: [{ name: 'c', image }], schedulerName: 'none', ...more });

async function create(spec: JsonObject, name = 'web') {
  await cluster.api.create(`${APPS}/deployments`, {
    kind: 'Deployment',
    metadata: { name },
    spec: { selector, template: withImage('a'), ...spec },
  });
  await cluster.settle();
}

async function patch(spec: JsonObject, annotations: JsonObject = {}) {
  await cluster.pass(1000);
  await cluster.api.mergePatch(WEB, { metadata: { annotations }, spec });
  await cluster.settle();
}

const setImage = (image: string) => patch({ template: withImage(image) });

/** Makes pods ready, except those of the image `bad`, until no new ones come. */
async function runPods(afterEach = async () => {}) {
  for (;;) {
    const pod = (await items(cluster, PODS)).find(
      ({ spec, status }) => status.phase === 'Pending' && spec.containers[0].image !== 'bad',
    );
    if (pod === undefined) return;
    await setReady(cluster, pod.metadata.name);
    await cluster.settle();
    await afterEach();
  }
}

const sets = async () =>
  Object.fromEntries((await items(cluster, SETS)).map((set) => [set.spec.template.spec.containers[0].image, set]));
const sizes = async () =>
  Object.fromEntries(
    (await items(cluster, SETS)).map(({ spec }) => [spec.template.spec.containers[0].image, spec.replicas]),
  );
const conditions = async () =>
  (await cluster.find(WEB)).status.conditions.map((one: JsonObject) => `${one.type} ${one.status} ${one.reason}`);
const AVAILABLE = 'Available True MinimumReplicasAvailable';
const COMPLETE = [AVAILABLE, 'Progressing True NewReplicaSetAvailable'];

test('a Deployment rolls out, and then writes nothing', async () => {
  await create({ replicas: 2 });
  const { metadata, spec } = (await sets()).a;
  const hash = metadata.labels['pod-template-hash'];
  expect(metadata).toMatchObject({
    name: `web-${hash}`,
    annotations: { [`${KEY}revision`]: '1', [`${KEY}desired-replicas`]: '2', [`${KEY}max-replicas`]: '3' },
    ownerReferences: [{ kind: 'Deployment', name: 'web', controller: true }],
  });
  expect(spec.selector.matchLabels).toEqual({ app: 'web', 'pod-template-hash': hash });
  expect(await conditions()).toEqual([
    'Available False MinimumReplicasUnavailable',
    'Progressing True ReplicaSetUpdated',
  ]);
  await runPods();
  await cluster.idle();
  const deployment = await cluster.find(WEB);
  expect(deployment.metadata).toMatchObject({ generation: 1, annotations: { [`${KEY}revision`]: '1' } });
  expect(deployment.status).toEqual({
    observedGeneration: 1,
    replicas: 2,
    updatedReplicas: 2,
    readyReplicas: 2,
    availableReplicas: 2,
    terminatingReplicas: 0,
    conditions: [
      expect.objectContaining({ message: 'Deployment has minimum availability.' }),
      expect.objectContaining({ message: `ReplicaSet "web-${hash}" has successfully progressed.` }),
    ],
  });
  expect(await cluster.events()).toContain(`ScalingReplicaSet: Scaled up replica set web-${hash} from 0 to 2`);
  const settled = await revisionOf(cluster);
  await lookAgain(cluster);
  await cluster.idle();
  // The two writes of the bootstrap marker.
  expect(await revisionOf(cluster)).toBe(settled + 2);
});

test.each([
  ['25%', '25%', 5, 3],
  [0, '1%', 4, 3],
  [2, 0, 6, 4],
])('a rolling update with surge %s and %s unavailable stays within them', async (surge, unavailable, most, least) => {
  await create({ replicas: 4, strategy: { rollingUpdate: { maxSurge: surge, maxUnavailable: unavailable } } });
  await runPods();
  const [counts, ready]: [number[], number[]] = [[], []];
  const sample = async () => {
    const all = await items(cluster, PODS);
    counts.push(all.length);
    ready.push(all.filter(({ status }) => status.phase === 'Running').length);
    cluster.evict();
  };
  await setImage('b');
  await sample();
  await runPods(sample);
  expect([Math.max(...counts), Math.min(...ready)]).toEqual([most, least]);
  expect(await sizes()).toEqual({ a: 0, b: 4 });
  expect(await conditions()).toEqual(COMPLETE);
});

test('a stuck rollout scales in proportion, times out, and is replaced by the next', async () => {
  await create({ replicas: 10, strategy: { rollingUpdate: { maxSurge: 3, maxUnavailable: 2 } } });
  await runPods();
  await setImage('bad');
  expect(await sizes()).toEqual({ a: 8, bad: 5 });
  await patch({ replicas: 30 });
  expect(await sizes()).toEqual({ a: 20, bad: 13 });
  await patch({ replicas: 5 });
  expect(await sizes()).toEqual({ a: 3, bad: 5 });
  await cluster.pass(599_000);
  expect(await conditions()).toContain('Progressing True ReplicaSetUpdated');
  cluster.evict();
  await cluster.idle(2000);
  expect(await conditions()).toContain('Progressing False ProgressDeadlineExceeded');
  await setImage('c');
  await runPods();
  expect(await sizes()).toEqual({ a: 0, bad: 0, c: 5 });
  expect(await conditions()).toEqual(COMPLETE);
});

test('a rollout goes on when the Deployment is scaled to the size of its only active set', async () => {
  await create({ replicas: 3 });
  await runPods();
  await cluster.restart({ workloadControllers: false });
  await cluster.api.mergePatch(`${SETS}/${(await sets()).a.metadata.name}`, { spec: { replicas: 2 } });
  await patch({ replicas: 2, template: withImage('b') });
  await cluster.restart({ workloadControllers: true });
  await runPods();
  expect(await sizes()).toEqual({ a: 0, b: 2 });
});

test.each([true, false])('Recreate waits for terminating pods (counted: %s)', async (counted) => {
  cluster = await workloadCluster({ featureGates: { DeploymentReplicaSetTerminatingReplicas: counted } });
  await create({ replicas: 1, strategy: { type: 'Recreate' }, template: withImage('a', { nodeName: 'n' }) });
  await runPods();
  const [pod] = await cluster.names(PODS);
  await setImage('b');
  expect(await sizes()).toEqual({ a: 0 });
  expect((await cluster.find(WEB)).status.terminatingReplicas).toBe(counted ? 1 : undefined);
  await cluster.api.delete(`${PODS}/${pod}`, { gracePeriodSeconds: 0 });
  await cluster.settle();
  expect(await sizes()).toEqual({ a: 0, b: 1 });
});

test('a paused Deployment scales, but neither rolls out nor times out', async () => {
  await create({ replicas: 1 });
  await patch({ paused: true, replicas: 2, template: withImage('b') });
  await cluster.idle(700_000);
  expect(await sizes()).toEqual({ a: 2 });
  expect(await conditions()).toContain('Progressing Unknown DeploymentPaused');
  await setImage('a');
  await patch({ paused: false });
  expect(await conditions()).toContain('Progressing Unknown DeploymentResumed');
  await runPods();
  expect(await conditions()).toEqual(COMPLETE);
});

test('an old template gets its set back under a new revision, and history is limited', async () => {
  await create({ replicas: 0, revisionHistoryLimit: 1 });
  for (const image of ['b', 'a', 'b']) await setImage(image);
  await patch({ template: withImage('a') }, { 'kubernetes.io/change-cause': 'undo' });
  expect((await sets()).a.metadata.annotations).toMatchObject({
    [`${KEY}revision`]: '5',
    [`${KEY}revision-history`]: '1,3',
    'kubernetes.io/change-cause': 'undo',
  });
  expect((await cluster.find(WEB)).metadata.annotations[`${KEY}revision`]).toBe('5');
  await setImage('c');
  expect(await sizes()).toEqual({ a: 0, c: 0 });
  await cluster.idle();
});

test('revisions have 64 bits', async () => {
  await create({ replicas: 0 });
  const annotations = { [`${KEY}revision`]: '3546343826724305832' };
  await cluster.api.mergePatch(`${SETS}/${(await sets()).a.metadata.name}`, { metadata: { annotations } });
  await setImage('b');
  expect((await cluster.find(WEB)).metadata.annotations).toEqual({ [`${KEY}revision`]: '3546343826724305833' });
});

test('another spelling of a quantity is no new template, unlike that of a string', async () => {
  const sized = (memory: string, value: string) =>
    withImage('a', { containers: [{ name: 'c', image: 'a', resources: { limits: { memory } }, args: [value] }] });
  await create({ replicas: 0, template: sized('1Gi', '1Gi') });
  await patch({ template: sized('1073741824', '1Gi') });
  expect(await cluster.names(SETS)).toHaveLength(1);
  await patch({ template: sized('1Gi', '1073741824') });
  await patch({ template: sized('1G', '1Gi') });
  expect(await cluster.names(SETS)).toHaveLength(3);
});

test('the deprecated annotation rolls back', async () => {
  await create({ replicas: 0 });
  await setImage('b');
  for (const revision of ['9', '2', '0']) await patch({}, { 'deprecated.deployment.rollback.to': revision });
  const { metadata, spec } = await cluster.find(WEB);
  expect(metadata.annotations).toEqual({ [`${KEY}revision`]: '3' });
  expect(spec.template).toMatchObject(withImage('a'));
  expect((await cluster.events()).sort()).toEqual([
    'DeploymentRollback: Rolled back deployment "web" to revision 1',
    'DeploymentRollbackRevisionNotFound: Unable to find the revision to rollback to.',
    'DeploymentRollbackTemplateUnchanged: The rollback revision contains the same template as current deployment "web"',
  ]);
});

test('a set with the same template is adopted whatever its hash, and its pods stay', async () => {
  const labels = { app: 'web', 'pod-template-hash': 'theirs' };
  await cluster.api.create(SETS, {
    kind: 'ReplicaSet',
    metadata: { name: 'web-theirs', labels },
    spec: { replicas: 2, selector: { matchLabels: labels }, template: { ...withImage('a'), metadata: { labels } } },
  });
  await cluster.settle();
  const pods = await cluster.names(PODS);
  await create({ replicas: 2, minReadySeconds: 5 });
  await runPods();
  expect((await cluster.find(WEB)).status).toMatchObject({ readyReplicas: 2, unavailableReplicas: 2 });
  await cluster.idle(5000);
  expect(await conditions()).toEqual(COMPLETE);
  expect([await cluster.names(SETS), await cluster.names(PODS)]).toEqual([['web-theirs'], pods]);
});

test('a name that is taken counts as a collision, and repeated collisions slow down', async () => {
  await create({ replicas: 0 });
  const editCurrent = async (image: string) => {
    const path = `${SETS}/${(await sets()).a.metadata.name}`;
    await cluster.api.mergePatch(path, { spec: { template: { spec: withImage(image).spec } } });
    await cluster.settle();
  };
  for (const image of ['w', 'x', 'y', 'z']) await editCurrent(image);
  expect((await cluster.find(WEB)).status.collisionCount).toBe(3);
  expect(await sizes()).not.toHaveProperty('a');
  await cluster.idle(8000);
  expect((await cluster.find(WEB)).status.collisionCount).toBe(4);
  expect(await sizes()).toHaveProperty('a');
});

test('the longest name leaves room for the hash', async () => {
  await create({ replicas: 0 }, 'a'.repeat(253));
  expect((await cluster.names(SETS)).map((name) => name.length)).toEqual([253]);
});

test.each([
  ['count/replicasets.apps', 'Progressing False ReplicaSetCreateError'],
  ['pods', 'ReplicaFailure True FailedCreate'],
])('a quota on %s shows as a condition until it is lifted', async (resource, expected) => {
  const quota = { kind: 'ResourceQuota', metadata: { name: 'q' }, spec: { hard: { [resource]: '0' } } };
  await cluster.api.create(`${NS}/resourcequotas`, quota);
  await cluster.settle();
  await create({ replicas: 1 });
  expect(await conditions()).toContain(expected);
  await cluster.api.delete(`${NS}/resourcequotas/q`, {});
  await cluster.pass(10_000);
  await runPods();
  expect(await conditions()).toEqual(COMPLETE);
});

test('without a deadline there is no Progressing condition and no alarm', async () => {
  await create({ replicas: 1, progressDeadlineSeconds: 2 ** 31 - 1 });
  await cluster.idle();
  expect(await conditions()).toEqual(['Available False MinimumReplicasUnavailable']);
});

test('a deletion that orphans leaves the set, and one in the foreground creates no other', async () => {
  await create({ replicas: 1 });
  await cluster.api.delete(WEB, { propagationPolicy: 'Orphan' });
  await cluster.idle(5000);
  expect((await sets()).a.metadata.ownerReferences).toBeUndefined();
  await create({ replicas: 1 });
  await cluster.api.delete(WEB, { propagationPolicy: 'Foreground' });
  await cluster.idle(5000);
  expect([await cluster.find(WEB), await sizes(), await cluster.names(PODS)]).toEqual([undefined, {}, []]);
});
