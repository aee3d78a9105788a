/** What a ReplicaSet's runs keep equals what they would compute anew. */
import { expect, test } from 'vitest';
import { DeletionOrder } from '../../../../src/controllers/workloads/deletion-order.ts';
import type { KubeObject } from '../../../../src/machinery/api/object.ts';
import { seededRandom } from '../../../support/seeded-random.ts';
import { createPod, PODS } from '../objects.ts';
import { APPS, items, setReady, template, workloadCluster } from './support.ts';

const SET = `${APPS}/replicasets/web`;
const NOW = Date.UTC(2026, 0, 1);

function dice(seed: number): (limit: number) => number {
  const random = seededRandom(seed);
  return (limit) => Math.floor(random() * limit);
}

test.for([1, 2, 3])('the first pods of a kept order are those of a whole sort, seed %i', (seed) => {
  const below = dice(seed);
  const order = new DeletionOrder(true);
  const all: { pod: KubeObject; node: string; ready: number; cost: number; restarts: number }[] = [];
  for (let step = 0; step < 400; step++) {
    if (below(3) === 0 && all.length > 0) order.remove(all.splice(below(all.length), 1)[0]!.pod);
    else {
      const [node, ready, cost, restarts] = [below(9) ? `n${below(6)}` : '', Number(below(5) > 0), below(2), below(3)];
      const annotations = { 'controller.kubernetes.io/pod-deletion-cost': `${cost}` };
      const conditions = [{ type: 'Ready', status: ready ? 'True' : 'False' }];
      const status = { phase: 'Running', conditions, containerStatuses: [{ restartCount: restarts }] };
      const pod = { metadata: { name: `p${1000 + step}`, annotations }, spec: { nodeName: node }, status };
      all.push({ pod, node, ready, cost, restarts });
      order.add(pod);
    }
    const on = (node: string): number => all.filter((one) => one.node === node).length;
    const sorted = all.toSorted(
      (a, b) =>
        Number(a.node !== '') - Number(b.node !== '') ||
        a.ready - b.ready ||
        a.cost - b.cost ||
        on(b.node) - on(a.node) ||
        b.restarts - a.restarts,
    );
    const count = 1 + below(12);
    const names = order.first(count, NOW + step * 1000, (node) => order.countOn(node)).map((pod) => pod.metadata.name);
    expect(names).toEqual(sorted.slice(0, count).map(({ pod }) => pod.metadata.name));
  }
});

test.for([1, 2, 3])('the status equals a count of the pods after any changes and restarts, seed %i', async (seed) => {
  const below = dice(seed);
  const cluster = await workloadCluster();
  const labels = { app: 'web', tier: 'front' };
  const spec = { replicas: 5, selector: { matchLabels: { app: 'web' } }, template: template(labels) };
  await cluster.api.create(`${APPS}/replicasets`, { metadata: { name: 'web' }, spec });
  await cluster.settle();
  const relabel = (name: string, to: object) =>
    cluster.api.mergePatch(`${PODS}/${name}`, { metadata: { labels: { ...to } } });
  const changes: ((name: string, step: number) => unknown)[] = [
    (name) => setReady(cluster, name),
    (name) => setReady(cluster, name),
    (name) => setReady(cluster, name, false),
    (name) => cluster.api.mergePatch(`${PODS}/${name}/status`, { status: { phase: 'Failed' } }),
    (name) =>
      cluster.api.mergePatch(`${PODS}/${name}`, { metadata: { finalizers: ['example.com/keep'] } }).catch(String),
    (name) => cluster.api.delete(`${PODS}/${name}`, {}),
    (name) => relabel(name, { app: below(2) ? 'web' : 'other' }),
    (name) => relabel(name, { tier: below(2) ? 'front' : null }),
    (_, step) => createPod(cluster, `orphan-${step}`, {}, { labels }),
    () => cluster.api.mergePatch(SET, { spec: { replicas: 1 + below(8) } }),
    () => cluster.api.mergePatch(SET, { spec: { minReadySeconds: 5 * below(3) } }),
    () => cluster.pass(1000 * below(8)),
    () => (below(2) ? cluster.evict() : cluster.keyspace.compact()),
  ];
  for (let step = 0; step < 90; step++) {
    const names = await cluster.names(PODS);
    if (names.length > 0) await changes[below(changes.length)]!(names[below(names.length)]!, step);
    if (below(3) === 0) continue;
    await cluster.settle();
    const set = await cluster.find(SET);
    const live = (await items(cluster, `${PODS}?labelSelector=app=web`)).filter((pod) => pod.status.phase !== 'Failed');
    const active = live.filter(({ metadata }) => !metadata.deletionTimestamp);
    const ready = active.flatMap(({ status }) =>
      (status.conditions ?? []).filter((one: Record<string, string>) => one.type === 'Ready' && one.status === 'True'),
    );
    const since = cluster.connection.now().getTime() - (set.spec.minReadySeconds ?? 0) * 1000;
    const { replicas, readyReplicas = 0, availableReplicas = 0, fullyLabeledReplicas = 0 } = set.status;
    expect([replicas, replicas, readyReplicas, availableReplicas, fullyLabeledReplicas], `step ${step}`).toEqual([
      set.spec.replicas,
      active.length,
      ready.length,
      ready.filter(({ lastTransitionTime }) => Date.parse(lastTransitionTime) <= since).length,
      active.filter(({ metadata }) => metadata.labels.tier === 'front').length,
    ]);
    expect(active.map(({ metadata }) => metadata.ownerReferences[0].uid)).toEqual(active.map(() => set.metadata.uid));
  }
});
