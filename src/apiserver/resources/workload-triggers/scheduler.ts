/** Wakes the scheduler for a pod to place, and for whatever can make an unschedulable pod fit. */

import { at, condition, objects, size, textOr } from '../../../machinery/api/fields.ts';
import { deepEqual, type JsonValue, type KubeObject } from '../../../machinery/api/object.ts';
import { SELECTED_NODE } from '../../../machinery/meta/volumes.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import { SCHEDULER_USER } from '../../authn/loopback.ts';
import { became, type Change, edited, type Triggered } from '../change.ts';
import { isAllocated, isDeleting, isTerminal, nodeNameOf, owningPod, phaseOf } from '../controlled.ts';
import { reportsResize } from '../resize-reports.ts';
import type { Triggers, WorkloadChange } from './types.ts';
import { claimKeyOf } from './volumes.ts';

export const SCHEDULER_NAME = 'default-scheduler';
const REPROVISION_MS = 10_000;

/** The only item that places pods, so that decisions are serial. */
export const schedulerWork = (): WorkItem => controllerWork('scheduler');

const isOurs = (pod: KubeObject): boolean =>
  textOr(at(pod, 'spec', 'schedulerName'), SCHEDULER_NAME) === SCHEDULER_NAME &&
  size(at(pod, 'spec', 'schedulingGates')) === 0;

export const awaitsScheduling = (pod: KubeObject): boolean =>
  nodeNameOf(pod) === '' && isOurs(pod) && !isDeleting(pod) && !isTerminal(pod);

const editedAny = (change: WorkloadChange, paths: readonly string[]): boolean =>
  paths.some((path) => edited(change, ...path.split('.')));

const requestsOf = (pod: KubeObject): JsonValue[] =>
  ['containers', 'initContainers'].flatMap((list) =>
    objects(at(pod, 'spec', list)).map(({ resources }) => resources ?? {}),
  );

const resizeReason = (pod: KubeObject): JsonValue | undefined =>
  condition(at(pod, 'status', 'conditions'), 'PodResizePending')?.reason;

const heldAsWhole = ({ spec, status }: KubeObject): JsonValue[] =>
  ['resources', 'allocatedResources'].map((field) => (at(spec, 'resources') && at(status, field)) ?? null);

/** A resize frees resources once the kubelet reports it, or calls it infeasible. */
const isResized = (pod: KubeObject, old: KubeObject): boolean =>
  !deepEqual(requestsOf(pod), requestsOf(old)) ||
  reportsResize(pod, old) ||
  !deepEqual(heldAsWhole(pod), heldAsWhole(old)) ||
  resizeReason(pod) !== resizeReason(old);

function podMatters(change: WorkloadChange): boolean {
  const { object, old, gone, writer } = change;
  if (nodeNameOf(object) === '' && !isOurs(object)) return false;
  if (old === undefined) return !isTerminal(object);
  if (isTerminal(old) || (writer === SCHEDULER_USER && !gone)) return false;
  if (isTerminal(object) || became(change, isDeleting) || edited(change, 'metadata', 'labels')) return true;
  if (nodeNameOf(old) === '')
    return editedAny(change, ['spec', 'status.nominatedNodeName', 'status.resourceClaimStatuses']);
  return edited(change, 'spec', 'resources') || isResized(object, old);
}

/** Wakes for a creation, a deletion, or another writer's edit of one of these fields. */
const watching =
  (...paths: string[]): Triggers[string] =>
  (change) => [change.writer !== SCHEDULER_USER && (!change.old || editedAny(change, paths)) && schedulerWork()];

function claimWork(change: WorkloadChange): Triggered {
  const { object, now } = change;
  // A provisioner that fails removes the annotation. Selecting again at once would make a tight loop.
  const isRefused =
    edited(change, 'metadata', 'annotations', SELECTED_NODE) && !object.metadata.annotations?.[SELECTED_NODE];
  if (isRefused && now) return [controllerWork('scheduler', 'delayed', now.getTime() + REPROVISION_MS)];
  const phase = [object, change.old ?? object].some((one) => phaseOf(one) === 'Lost') ? ['status.phase'] : [];
  const paths = ['spec', 'metadata.annotations', 'metadata.deletionTimestamp', 'metadata.ownerReferences', ...phase];
  return watching(...paths)(change);
}

/** The phase of a volume that names a claim decides no placement. */
const volumeWork = (change: WorkloadChange): Triggered =>
  watching('spec', 'metadata.labels', ...(claimKeyOf(change.object) === undefined ? ['status.phase'] : []))(change);

/** Such a new claim needs no work, because the write that names it in the pod's status follows. */
export const isFromTemplate = ({ object, old, writer }: Change): boolean =>
  old === undefined && writer === 'system:apiserver' && owningPod(object) !== undefined;

function resourceClaimWork(change: WorkloadChange): Triggered {
  const { object, old, gone } = change;
  if (gone) return [isAllocated(object) && schedulerWork()];
  if (isAllocated(old) && !isAllocated(object)) return [schedulerWork()];
  if (isFromTemplate(change)) return [];
  const hasConditions = objects(at(object, 'status', 'allocation', 'devices', 'results')).some(
    ({ bindingConditions }) => size(bindingConditions) > 0,
  );
  const paths = ['metadata.ownerReferences', 'status.allocation', 'status.reservedFor'];
  return watching(...paths, ...(hasConditions ? ['status.devices'] : []))(change);
}

const finishedPodWork = (change: WorkloadChange): WorkItem | false =>
  change.config.terminatedPodGCThreshold > 0 && became(change, isTerminal) && controllerWork('finished-pods');

export const schedulerTriggers: Triggers = {
  '/Pod': (change) => [podMatters(change) && schedulerWork(), finishedPodWork(change)],
  '/Node': watching(
    'metadata.labels',
    'spec.taints',
    'spec.unschedulable',
    'status.allocatable',
    'status.declaredFeatures',
  ),
  '/PersistentVolumeClaim': claimWork,
  '/PersistentVolume': volumeWork,
  'storage.k8s.io/StorageClass': watching('allowedTopologies'),
  'storage.k8s.io/CSINode': watching('spec'),
  'storage.k8s.io/CSIDriver': watching('spec.storageCapacity', 'spec.preventPodSchedulingIfMissing'),
  'storage.k8s.io/CSIStorageCapacity': watching('capacity', 'maximumVolumeSize'),
  'storage.k8s.io/VolumeAttachment': ({ gone }) => [gone && schedulerWork()],
  'resource.k8s.io/ResourceClaim': resourceClaimWork,
  'resource.k8s.io/ResourceSlice': watching('spec'),
  'resource.k8s.io/DeviceClass': watching('spec'),
  'resource.k8s.io/DeviceTaintRule': watching('spec'),
  '/Namespace': (change) => [edited(change, 'metadata', 'labels') && schedulerWork()],
};
