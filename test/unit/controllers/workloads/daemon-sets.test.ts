import { beforeEach, expect, test } from 'vitest';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { createNode, NODES, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { APPS, items, lookAgain, revisionOf, setReady, template, workloadCluster } from './support.ts';

const SET = `${APPS}/daemonsets/web`;
const REVISIONS = `${APPS}/controllerrevisions`;

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster();
  for (const name of ['a', 'b', 'c']) await createNode(cluster, name);
  for (const name of ['a', 'b', 'c']) await taint(name);
});

async function patch(path: string, changes: JsonObject) {
  await cluster.api.mergePatch(path, changes);
  await cluster.settle();
}

/** No scheduler binds its pods, so that deletions finish at once. */
async function createSet(more: object = {}, podSpec: JsonObject = {}) {
  const pod = template(undefined, { schedulerName: 'none', ...podSpec });
  const spec = { selector: { matchLabels: { app: 'web' } }, template: pod, ...more };
  await cluster.api.create(`${APPS}/daemonsets`, { kind: 'DaemonSet', metadata: { name: 'web' }, spec });
  await cluster.settle();
}

const taint = (node: string, effect?: string) =>
  patch(`${NODES}/${node}`, { spec: { taints: effect ? [{ key: 'k', effect }] : null } });
const setImage = (image: string) =>
  patch(SET, { spec: { template: { spec: { containers: [{ name: 'c', image }] } } } });
const status = async () => (await cluster.find(SET)).status;

/** Pod names by `NODE:IMAGE`. */
const daemons = async () =>
  (await items(cluster, PODS)).map(({ metadata, spec }) => {
    const [term] = spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms;
    return { name: metadata.name, place: `${term.matchFields[0].values[0]}:${spec.containers[0].image}` };
  });
const places = async () =>
  (await daemons())
    .map(({ place }) => place)
    .sort()
    .join(' ');
const podAt = async (wanted: string): Promise<string> => (await daemons()).find(({ place }) => place === wanted)!.name;

async function ready(...wanted: string[]) {
  for (const place of wanted) await setReady(cluster, await podAt(place));
  await cluster.settle();
}

test('each node gets a pod with the tolerations of a daemon, and a settled set writes nothing', async () => {
  const tolerations = [
    { key: 'node.kubernetes.io/unreachable', operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 5 },
  ];
  await createSet({ minReadySeconds: 5 }, { hostNetwork: true, tolerations });
  await ready('a:i', 'b:i');
  expect((await status()).numberAvailable).toBeUndefined();
  await cluster.pass(5_000);
  expect(await status()).toEqual({
    observedGeneration: 1,
    desiredNumberScheduled: 3,
    currentNumberScheduled: 3,
    updatedNumberScheduled: 3,
    numberMisscheduled: 0,
    numberReady: 2,
    numberAvailable: 2,
    numberUnavailable: 1,
  });
  const [{ metadata, spec }] = await items(cluster, PODS);
  const [revision] = await cluster.names(REVISIONS);
  const hash = revision!.slice('web-'.length);
  expect(metadata.labels).toEqual({ app: 'web', 'controller-revision-hash': hash, 'pod-template-generation': '1' });
  expect(spec.tolerations).toEqual(
    'unreachable not-ready disk-pressure memory-pressure pid-pressure unschedulable network-unavailable'
      .split(' ')
      .map((key, i) => ({
        key: `node.kubernetes.io/${key}`,
        operator: 'Exists',
        effect: i < 2 ? 'NoExecute' : 'NoSchedule',
      })),
  );
  const settled = await revisionOf(cluster);
  await lookAgain(cluster);
  // The two writes of the bootstrap marker.
  expect(await revisionOf(cluster)).toBe(settled + 2);
});

test('pods follow the labels, taints and existence of nodes, and a heartbeat makes no work', async () => {
  await createSet({}, { nodeSelector: { run: 'yes' } });
  expect(await places()).toBe('');
  for (const node of ['a', 'b', 'c']) await patch(`${NODES}/${node}`, { metadata: { labels: { run: 'yes' } } });
  await taint('a', 'NoSchedule');
  await taint('b', 'NoExecute');
  expect(await places()).toBe('a:i c:i');
  expect(await status()).toMatchObject({ desiredNumberScheduled: 1, numberMisscheduled: 1 });
  const conditions = [{ type: 'Ready', status: 'True', lastHeartbeatTime: '2026-11-29T12:00:00Z' }];
  await cluster.api.mergePatch(`${NODES}/c/status`, { status: { conditions } });
  expect((await cluster.work()).join()).not.toContain('daemonset');
  await cluster.api.delete(`${NODES}/c`, {});
  await cluster.settle();
  expect(await places()).toBe('a:i');
});

test('a rollout replaces unavailable pods first, and others within maxUnavailable', async () => {
  await createSet({ revisionHistoryLimit: 0, updateStrategy: { rollingUpdate: { maxUnavailable: '34%' } } });
  await ready('a:i', 'b:i');
  await setImage('j');
  expect(await places()).toBe('a:j b:i c:j');
  expect(await cluster.names(REVISIONS)).toHaveLength(2);
  await ready('c:j');
  expect(await places()).toBe('a:j b:j c:j');
  expect((await items(cluster, REVISIONS)).map(({ revision }) => revision)).toEqual([2]);
});

test('a surge keeps the old pod until the new one is available', async () => {
  await createSet({ updateStrategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } } });
  await ready('a:i', 'b:i', 'c:i');
  await setImage('j');
  expect(await places()).toBe('a:i a:j b:i c:i');
  await ready('a:j');
  expect(await places()).toBe('a:j b:i b:j c:i');
});

test('OnDelete replaces only deleted pods', async () => {
  await createSet({ updateStrategy: { type: 'OnDelete' } });
  await setImage('j');
  await cluster.api.delete(`${PODS}/${await podAt('b:i')}`, {});
  await cluster.settle();
  expect(await places()).toBe('a:i b:j c:i');
});

test('pods that keep failing on a node are replaced after growing delays, across hibernation', async () => {
  await createSet();
  for (const delay of [0, 1_000, 2_000, 4_000]) {
    const name = await podAt('a:i');
    await patch(`${PODS}/${name}/status`, { status: { phase: 'Failed' } });
    if (delay > 0) {
      cluster.evict();
      await cluster.pass(delay - 1);
      expect(await podAt('a:i')).toBe(name);
      await cluster.pass(1);
    }
    expect(await podAt('a:i')).not.toBe(name);
    expect(await cluster.events()).toContain(
      `FailedDaemonPod: Found failed daemon pod default/${name} on node a, will try to kill it`,
    );
  }
});

test('a duplicate revision stays until the next run, which moves the pods to it without replacing them', async () => {
  await createSet();
  const before = await cluster.names(PODS);
  const [{ metadata, data }] = await items(cluster, REVISIONS);
  await cluster.api.mergePatch(`${REVISIONS}/${metadata.name}`, { metadata: { labels: { more: 'x' } } });
  const labels = { app: 'web', 'controller-revision-hash': 'copy' };
  const copy = { name: 'web-copy', labels, ownerReferences: metadata.ownerReferences };
  await cluster.api.create(REVISIONS, { kind: 'ControllerRevision', metadata: copy, data, revision: 2 });
  await cluster.settle();
  expect(await cluster.names(REVISIONS)).toHaveLength(2);
  await ready('a:i');
  expect(await cluster.names(REVISIONS)).toEqual(['web-copy']);
  expect(await cluster.names(`${PODS}?labelSelector=controller-revision-hash=copy`)).toEqual(before);
});
