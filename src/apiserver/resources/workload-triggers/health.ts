/** Wakes the count of failing workloads, which the cluster's Cluster object shows. */
import { at, int, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import { groupKindOf, type Triggered } from '../change.ts';
import { controllerOf, isDeleting, isReady, isTerminal, phaseOf } from '../controlled.ts';
import { conditionWith, podCauses, shortfallOf } from '../readiness.ts';
import type { Triggers, WorkloadChange } from './types.ts';

/** The index term of the objects for which {@link failsFrom} gives a time. */
export const FAILING = 'failing';
/** A pod that runs may only be starting for so long. */
const STARTING_MS = 60_000;
const REFUSED_MS = 30_000;
/** Changes within this interval share an item, and so one write in `system`. */
const BATCH_MS = 5_000;

function podFailsFrom(pod: KubeObject): number | undefined {
  if (isReady(pod) || conditionWith(pod, 'PodScheduled', 'False')?.reason === 'SchedulingGated') return undefined;
  if (isTerminal(pod)) return phaseOf(pod) === 'Failed' && controllerOf(pod) === undefined ? 0 : undefined;
  if (podCauses(pod).length > 0) return 0;
  if (phaseOf(pod) !== 'Running') return undefined;
  return (Date.parse(text(conditionWith(pod, 'Ready', 'False')?.lastTransitionTime)) || 0) + STARTING_MS;
}

/** A refused pod leaves no trace but an event. Any workload lacks pods for a moment, so it must stay unchanged for a while. */
const refusedFrom = ({ metadata }: KubeObject, lacksPods: boolean): number | undefined =>
  lacksPods
    ? Math.max(0, ...objects(metadata.managedFields).map(({ time }) => Date.parse(text(time)) || 0)) + REFUSED_MS
    : undefined;

function setFailsFrom(set: KubeObject): number | undefined {
  const [spec, status] = [mapOf(set.spec), mapOf(set.status)];
  if (int(status.observedGeneration) < int(set.metadata.generation)) return undefined;
  if (set.kind === 'DaemonSet')
    return refusedFrom(set, int(status.currentNumberScheduled) < int(status.desiredNumberScheduled));
  // It may be waiting for its last pod.
  const isWaiting = int(status.availableReplicas) < int(status.replicas);
  return refusedFrom(set, !isWaiting && int(status.replicas) < int(spec.replicas));
}

function jobFailsFrom(job: KubeObject): number | undefined {
  const shortfall = at(job, 'status', 'startTime') === undefined ? undefined : shortfallOf('Job', job, false);
  // A later run of a CronJob makes up for one that has failed.
  if (shortfall === undefined || (shortfall === 'failed' && controllerOf(job)?.kind === 'CronJob')) return undefined;
  return shortfall === 'not running' ? refusedFrom(job, int(at(job, 'status', 'terminating')) === 0) : 0;
}

const replicasFailFrom = (one: KubeObject): number | undefined =>
  controllerOf(one)?.kind === 'Deployment'
    ? undefined
    : (conditionWith(one, 'ReplicaFailure', 'True') ?? conditionWith(one, 'Progressing', 'False')) && 0;

const RULES: ReadonlyMap<string, (object: KubeObject) => number | undefined> = new Map([
  ['/Pod', podFailsFrom],
  ['/ReplicationController', replicasFailFrom],
  ['apps/Deployment', replicasFailFrom],
  ['apps/ReplicaSet', replicasFailFrom],
  ['apps/StatefulSet', setFailsFrom],
  ['apps/DaemonSet', setFailsFrom],
  ['batch/Job', jobFailsFrom],
]);

/** From when the object shows that its workload is failing, unless it changes. */
export const failsFrom = (object: KubeObject): number | undefined =>
  isDeleting(object) ? undefined : RULES.get(groupKindOf(object))?.(object);

export const countWork = (now = 0): WorkItem =>
  controllerWork('workload-health', '', Math.ceil(now / BATCH_MS) * BATCH_MS);

function health({ object, old, gone, now }: WorkloadChange): Triggered {
  const [before, after] = gone ? [failsFrom(object), undefined] : [old && failsFrom(old), failsFrom(object)];
  if (before === after) return [];
  // One more failing replica changes no count. Finding that out at once spares the cluster another alarm.
  return [after === 0 ? controllerWork('workload-health', 'compare') : countWork(now?.getTime())];
}

export const healthTriggers: Triggers = Object.fromEntries([...RULES.keys()].map((kind) => [kind, health]));
