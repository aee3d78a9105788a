/** Removes pods that no kubelet will finish. */
import { at, objects } from '../../src/api/fields.ts';
import type { JsonObject, KubeObject } from '../../src/api/object.ts';
import { formatTime } from '../../src/api/time.ts';
import { isDeleting, isOutOfService, isTerminal, nodeNameOf } from '../../src/resources/controlled.ts';
import { type Cluster, core } from './cluster.ts';

const pods = core('pods');
const NODE_GONE = {
  type: 'DisruptionTarget',
  status: 'True',
  reason: 'DeletionByPodGC',
  message: 'PodGC: node no longer exists',
};

/** Items are `orphaned/NODE` (it was deleted), `terminating/NODE` or `unscheduled/NAMESPACE/POD`. */
export async function collectPods(cluster: Cluster, item: string): Promise<void> {
  const [cause, ...names] = item.split('/');
  const [name = '', podName = ''] = names;
  if (cause === 'unscheduled') {
    const pod = await cluster.get(pods, name, podName);
    if (pod !== undefined && isDeleting(pod) && nodeNameOf(pod) === '') await collect(cluster, pod);
    return;
  }
  const node = await cluster.get(core('nodes'), '', name);
  if (node !== undefined && (cause === 'orphaned' || !isOutOfService(node))) return;
  await cluster.each(pods, { term: `node:${name}` }, async (pod) => {
    if (cause === 'orphaned' || isDeleting(pod)) await collect(cluster, pod, node ? undefined : NODE_GONE);
  });
}

async function collect(cluster: Cluster, pod: KubeObject, condition?: JsonObject): Promise<void> {
  if (!isTerminal(pod)) {
    const observedGeneration = pod.metadata.generation;
    const others = objects(at(pod, 'status', 'conditions')).filter(({ type }) => type !== condition?.type);
    const lastTransitionTime = formatTime(cluster.connection.now());
    const conditions = condition && [...others, { ...condition, observedGeneration, lastTransitionTime }];
    await cluster.patch(pods, pod, { status: { phase: 'Failed', observedGeneration, conditions } }, 'status');
  }
  await cluster.delete(pods, pod, { gracePeriodSeconds: 0 });
}
