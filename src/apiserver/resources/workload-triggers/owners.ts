/** Wakes the controller of a workload when the workload, or something that it controls or could adopt, is written. */

import { at, condition } from '../../../machinery/api/fields.ts';
import type { JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import type { WorkloadQueue } from '../../../protocol/services/control-loops.ts';
import { urgentWork, controllerWork as work } from '../../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import { controllerUser } from '../../authn/loopback.ts';
import { became, differs, edited, groupKindOf, inNamespace, isNew, type Triggered } from '../change.ts';
import { controllerOf, isDeleting, isTerminal } from '../controlled.ts';
import { labelSubject, type Triggers, type WorkloadChange } from './types.ts';

/** The queue of each kind of owner, and the service account of its controller. */
export const OWNERS: ReadonlyMap<string, { queue: WorkloadQueue; account: string }> = new Map([
  ['/ReplicationController', { queue: 'replicationcontroller', account: 'replication-controller' }],
  ['apps/ReplicaSet', { queue: 'replicaset', account: 'replicaset-controller' }],
  ['apps/Deployment', { queue: 'deployment', account: 'deployment-controller' }],
  ['apps/StatefulSet', { queue: 'statefulset', account: 'statefulset-controller' }],
  ['apps/DaemonSet', { queue: 'daemonset', account: 'daemon-set-controller' }],
  ['batch/Job', { queue: 'job', account: 'job-controller' }],
  ['batch/CronJob', { queue: 'cronjob', account: 'cronjob-controller' }],
] as const);

/** A controller's own write does not wake it for that object. A deletion does, in case its work was set aside. */
function itself({ object, writer }: WorkloadChange): Triggered {
  const { queue, account } = OWNERS.get(groupKindOf(object))!;
  return [writer !== controllerUser(account) && work(queue, inNamespace(object))];
}

/** Whether a pod was taken from its owner, which may wait with the replacement until it has stopped or is gone. */
function isLost(change: WorkloadChange, queue: WorkloadQueue): boolean {
  const { object, gone, now } = change;
  if (object.kind !== 'Pod' || now === undefined) return false;
  if (gone && (queue === 'statefulset' || queue === 'daemonset')) return true;
  const isRemoved = gone ? !isDeleting(object) : became(change, isDeleting);
  if (isRemoved) return !isTerminal(object);
  const isDisrupted = condition(at(object, 'status', 'conditions'), 'DisruptionTarget')?.status === 'True';
  return became(change, isTerminal) && (isDisrupted || (queue !== 'job' && !isDeleting(object)));
}

const REPLICATING: readonly WorkloadQueue[] = ['replicaset', 'replicationcontroller'];

/** What their controllers react to in a pod. The rest, such as its node and restarts, only orders a scale-down. */
function replicaState({ metadata: { labels, ownerReferences, deletionTimestamp }, status }: KubeObject): JsonValue {
  const { status: ready, lastTransitionTime } = condition(at(status, 'conditions'), 'Ready') ?? {};
  const readySince = ready === 'True' && [lastTransitionTime ?? ''];
  return { labels, ownerReferences, deletionTimestamp, phase: at(status, 'phase'), readySince };
}

function ownerOf(change: WorkloadChange, object: KubeObject | undefined): Triggered[number] {
  const reference = object && controllerOf(object);
  const owner = reference && OWNERS.get(groupKindOf(reference));
  if (owner === undefined) return undefined;
  if (change.old && !change.gone && REPLICATING.includes(owner.queue) && !differs(change, replicaState))
    return undefined;
  const isUrgent = change.writer !== controllerUser(owner.account) && isLost(change, owner.queue);
  return (isUrgent ? urgentWork : work)(owner.queue, inNamespace(object!, reference!.name));
}

const owners = (change: WorkloadChange): Triggered => [ownerOf(change, change.object), ownerOf(change, change.old)];

function adoptable(change: WorkloadChange): Triggered {
  const { object } = change;
  const changed =
    isNew(change) || edited(change, 'metadata', 'labels') || edited(change, 'metadata', 'ownerReferences');
  return [...owners(change), changed && controllerOf(object) === undefined && work('adoption', labelSubject(object))];
}

/** As upstream, an owner does not react to a new revision: a conformance test expects a duplicate to stay. */
function revision(change: WorkloadChange): Triggered {
  const { object, old, gone } = change;
  const changed =
    edited(change, 'revision') ||
    edited(change, 'metadata', 'ownerReferences') ||
    Object.keys(old?.metadata.labels ?? {}).some((key) => edited(change, 'metadata', 'labels', key));
  return gone || changed || controllerOf(object) === undefined ? adoptable(change) : [];
}

const WRITERS: ReadonlySet<string | undefined> = new Set(
  [...OWNERS.values()].map(({ account }) => controllerUser(account)),
);

/** Replaces the garbage collector's check of a new dependent with one of its owner, which its siblings share. */
export function withSharedOwnerCheck(items: WorkItem[], object: KubeObject, writer: string): WorkItem[] {
  const { namespace = '', ownerReferences: [ref, ...others] = [] } = object.metadata;
  if (!WRITERS.has(writer) || ref === undefined || others.length > 0) return items;
  const item = `check-owner:${JSON.stringify({ namespace, ref })}`;
  return items.map((one) => (one.item.startsWith('check-owners:') ? { ...one, item } : one));
}

export const ownerTriggers: Triggers = {
  '/Pod': adoptable,
  '/ReplicationController': itself,
  'apps/ControllerRevision': revision,
  'apps/ReplicaSet': (change) => [...itself(change), ...adoptable(change)],
  'apps/Deployment': itself,
  'apps/StatefulSet': itself,
  'apps/DaemonSet': itself,
  'batch/Job': (change) => [...itself(change), ...owners(change)],
};
