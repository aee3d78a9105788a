/** Removes pods that no kubelet will finish. */

import { isDeleting, isOutOfService, isTerminal, nodeNameOf } from '../apiserver/resources/controlled.ts';
import { at, objects } from '../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../machinery/api/object.ts';
import { formatTime } from '../machinery/api/time.ts';
import { controllerWork } from '../protocol/services/controller-work.ts';
import { type ControllerClient, core } from './runtime/client.ts';
import { againIn, type Outcome } from './runtime/outcome.ts';
import { writeAll } from './runtime/write.ts';

const pods = core('pods');
const NODE_GONE = {
  type: 'DisruptionTarget',
  status: 'True',
  reason: 'DeletionByPodGC',
  message: 'PodGC: node no longer exists',
};

/** How long a node may be missing before its pods are collected. */
const QUARANTINE_MS = 40_000;

/** Many nodes are often lost together, and each is an item of its own. */
const WRITES = { concurrency: 4, maxPending: 16 };

/** The end of a deleted node's quarantine. */
const noteOf = (node: string): string => `podgc/${node}`;

/** Items are `deleted/NODE`, `orphaned/NODE` (after its quarantine), `terminating/NODE` or `unscheduled/NAMESPACE/POD`. */
export async function collectPods(cluster: ControllerClient, item: string): Promise<Outcome> {
  const [cause, name = '', podName = ''] = item.split('/');
  if (cause === 'unscheduled') {
    const pod = await cluster.get(pods, name, podName);
    if (pod !== undefined && isDeleting(pod) && nodeNameOf(pod) === '') await collect(cluster, pod);
  } else if (cause === 'deleted') {
    const until = cluster.now + QUARANTINE_MS;
    await cluster.notes.set(noteOf(name), until);
    await cluster.enqueue([controllerWork('podgc', `orphaned/${name}`, until)]);
  } else if (cause === 'orphaned') {
    const wait = ((await cluster.notes.get<number>(noteOf(name))) ?? 0) - cluster.now;
    if (wait > 0) return againIn(wait);
    await cluster.notes.set(noteOf(name), undefined);
    await collectFrom(cluster, name, true);
  } else await collectFrom(cluster, name, false);
  return 'done';
}

/** The node is read again for each pod, since it may register while earlier writes are slow. */
async function collectFrom(cluster: ControllerClient, name: string, isOrphaned: boolean): Promise<void> {
  const readCause = async (): Promise<'gone' | 'out-of-service' | undefined> => {
    const node = await cluster.get(core('nodes'), '', name);
    if (node !== undefined) return !isOrphaned && isOutOfService(node) ? 'out-of-service' : undefined;
    return (await cluster.notes.get(noteOf(name))) === undefined ? 'gone' : undefined;
  };
  if ((await readCause()) === undefined) return;
  const found: { namespace: string; name: string }[] = [];
  await cluster.each(pods, { term: `node:${name}` }, (pod) => {
    const { namespace = '', name: podName = '' } = pod.metadata;
    if (isOrphaned || isDeleting(pod)) found.push(structuredClone({ namespace, name: podName }));
  });
  await writeAll(
    cluster,
    found,
    async ({ namespace, name: podName }) => {
      const [cause, pod] = await Promise.all([readCause(), cluster.get(pods, namespace, podName)]);
      if (cause === undefined || pod === undefined || nodeNameOf(pod) !== name) return;
      if (isOrphaned || isDeleting(pod)) await collect(cluster, pod, cause === 'gone' ? NODE_GONE : undefined);
    },
    WRITES,
  );
}

async function collect(cluster: ControllerClient, pod: KubeObject, condition?: JsonObject): Promise<void> {
  if (!isTerminal(pod)) {
    const observedGeneration = pod.metadata.generation;
    const others = objects(at(pod, 'status', 'conditions')).filter(({ type }) => type !== condition?.type);
    const lastTransitionTime = formatTime(cluster.connection.now());
    const conditions = condition && [...others, { ...condition, observedGeneration, lastTransitionTime }];
    await cluster.patch(pods, pod, { status: { phase: 'Failed', observedGeneration, conditions } }, 'status');
  }
  await cluster.delete(pods, pod, { gracePeriodSeconds: 0 });
}
