/** Deletes a pod whose eviction timer has run out, if the cause still holds. */

import { inNamespace, nameOf } from '../../../apiserver/resources/change.ts';
import { isDeleting, nodeNameOf } from '../../../apiserver/resources/controlled.ts';
import { condition } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { inform } from '../../runtime/events.ts';
import type { Outcome } from '../../runtime/outcome.ts';
import { tryWrite } from '../../runtime/write.ts';
import { pods } from '../pods.ts';
import { isUnbroken, upSince } from '../uptime.ts';
import {
  evictingTaints,
  evictionOf,
  isLimitedByHealth,
  type TaintNote,
  taintNoteKey,
  toleratedFor,
  tolerationsOf,
} from './eviction-time.ts';
import { gracePeriod, heartbeatOf } from './heartbeats.ts';
import { conditionsOf, nodes, withCondition } from './objects.ts';

const component = 'taint-eviction-controller';
const DISRUPTION = {
  type: 'DisruptionTarget',
  status: 'True',
  reason: 'DeletionByTaintManager',
  message: 'Taint manager: deleting due to NoExecute taint',
};

export const announceEviction = (cluster: ControllerClient, pod: KubeObject, what: string): Promise<void> =>
  inform(cluster, pod, { component, reason: 'TaintManagerEviction', message: `${what} Pod ${inNamespace(pod)}` });

/** Reads the pod, its node and its Lease again. Returns the pod if it must go now. */
async function confirm(cluster: ControllerClient, item: string): Promise<KubeObject | undefined> {
  const pod = await cluster.getItem(pods, item);
  const node = pod && !isDeleting(pod) ? await cluster.get(nodes, '', nodeNameOf(pod)) : undefined;
  if (pod === undefined || node === undefined) return undefined;
  const { config } = cluster.connection;
  const [tolerations, taints] = [tolerationsOf(pod), evictingTaints(node)];
  const note = await cluster.notes.get<TaintNote>(taintNoteKey(nameOf(node)));
  const timer = note?.timers.find(([uid]) => uid === pod.metadata.uid)?.[1];
  if (toleratedFor(tolerations, taints, config) === Infinity) return undefined;
  const hold = isLimitedByHealth(tolerations, taints, config) ? note?.health : undefined;
  const isHeardFrom = hold?.heartbeat !== undefined && hold.heartbeat !== (await heartbeatOf(cluster, node));
  const [grace, now] = [gracePeriod(cluster), cluster.now];
  if (timer !== undefined && timer.startedAt + timer.duration > now) return undefined;
  const isCurrent = timer !== undefined && note?.uid === node.metadata.uid && !isHeardFrom;
  if (isCurrent && evictionOf(timer, hold, upSince(note?.uptime, now, grace), grace).at <= now) return pod;
  // The node's item decides again, and queues this one when it is due. Failing keeps the backoff of a rejected eviction.
  if (!isCurrent || !isUnbroken(note?.uptime, now, grace))
    await cluster.enqueue([controllerWork('taint-eviction', nameOf(node))]);
  cluster.fail();
  return undefined;
}

/** Items are `NAMESPACE/NAME`. */
export async function evictPod(cluster: ControllerClient, item: string): Promise<Outcome> {
  const pod = await confirm(cluster, item);
  if (pod === undefined) return 'done';
  await tryWrite(cluster, pod, component, async () => {
    const known = condition(conditionsOf(pod), DISRUPTION.type);
    if (known?.status !== DISRUPTION.status || known.reason !== DISRUPTION.reason) {
      const target = { ...DISRUPTION, observedGeneration: pod.metadata.generation };
      const conditions = withCondition(conditionsOf(pod), target, cluster.now);
      await cluster.patch(pods, pod, { status: { conditions } }, 'status');
      // Admission may have taken long.
      if ((await confirm(cluster, item)) === undefined) return;
    }
    await cluster.delete(pods, pod);
    await announceEviction(cluster, pod, 'Marking for deletion');
  });
  return 'done';
}
