/** Removes the victims of a preemption, each only while the preemptor needs its room. */

import { setPodCondition } from '../../../apiserver/registry/subresources/binding.ts';
import { nodeNameOf } from '../../../apiserver/resources/controlled.ts';
import {
  SCHEDULER_NAME as component,
  schedulerWork,
} from '../../../apiserver/resources/workload-triggers/scheduler.ts';
import { at, objects } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { conflictError } from '../../runtime/api-error.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { inform } from '../../runtime/events.ts';
import { writeAll } from '../../runtime/write.ts';
import { pods } from '../pods.ts';
import { observeAfresh } from './observe.ts';
import type { Decision } from './plan.ts';
import { PodClaims } from './pod-claims.ts';
import { neededVictims } from './preemption.ts';
import type { Progress } from './progress.ts';
import { type Pod, PREEMPTION_REASON } from './summaries.ts';

type Preemption = Extract<Decision, { type: 'preempt' }>;

const DISRUPTION = {
  type: 'DisruptionTarget',
  status: 'True',
  reason: PREEMPTION_REASON,
  message: `${component}: preempting to accommodate a higher priority pod`,
};

export function conditionsWith(cluster: ControllerClient, pod: KubeObject, added: JsonObject): JsonObject[] {
  const copy = { ...pod };
  setPodCondition(copy, { ...added, observedGeneration: pod.metadata.generation }, cluster.connection.now());
  return objects(at(copy, 'status', 'conditions'));
}

/** Returns a check that throws a conflict for a victim that is no longer needed. Checks that wait share a read. */
function confirmation(
  cluster: ControllerClient,
  { pod, node }: Preemption,
  progress: Progress,
): (victim: Pod) => Promise<void> {
  let next: Promise<Pod[]> | undefined;
  const readNeeded = async (): Promise<Pod[]> => {
    next = undefined;
    const { snapshot, pending } = await observeAfresh(cluster, progress.holds(cluster.now));
    const preemptor = pending.find(({ uid }) => uid === pod.uid);
    if (preemptor === undefined) return [];
    const claims = PodClaims.of(snapshot.devices, preemptor);
    if (claims !== undefined && (await cluster.meter.run(claims.obstacle())) !== undefined) return [];
    preemptor.claims = claims;
    return cluster.meter.run(neededVictims(snapshot, preemptor, node));
  };
  return async (victim) => {
    next ??= progress.inTurn(readNeeded);
    if (!(await next).some(({ uid }) => uid === victim.uid))
      throw conflictError(`pod ${pod.name} no longer needs the room of pod ${victim.name}`);
  };
}

/** Attempts every victim, and then throws the first error. */
export async function evictVictims(
  cluster: ControllerClient,
  preemption: Preemption,
  progress: Progress,
): Promise<void> {
  const confirm = confirmation(cluster, preemption, progress);
  await writeAll(cluster, preemption.victims, async (victim) => {
    const pod = await cluster.get(pods, victim.shape.namespace, victim.name);
    if (pod?.metadata.uid !== victim.uid) return;
    if (nodeNameOf(pod) === '' && !progress.isBinding(victim.uid)) {
      // It only waits for its volumes, and need not be deleted to give way.
      await cluster.patch(pods, pod, { status: { nominatedNodeName: null } }, 'status');
      return cluster.enqueue([schedulerWork()]);
    }
    await confirm(victim);
    await cluster.patch(pods, pod, { status: { conditions: conditionsWith(cluster, pod, DISRUPTION) } }, 'status');
    await confirm(victim);
    await cluster.delete(pods, pod);
    const message = `Preempted by pod ${preemption.pod.uid} on node ${preemption.node}`;
    await inform(cluster, pod, { component, action: 'Preempting', reason: 'Preempted', message });
  });
}
