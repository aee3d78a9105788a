/** Wakes the controller of simulated nodes, and their kubelet. */

import { at, condition, objects, text } from '../../../machinery/api/fields.ts';
import { SERVER_USER } from '../../../machinery/api/identity.ts';
import type { JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import { generatedIndex, isSimulated, simulatedIndex, subnetOf } from '../../../machinery/meta/simulation.ts';
import { controllerWork as work } from '../../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import { firstByKey } from '../../../util/lists.ts';
import {
  became,
  type Change,
  differs,
  edited,
  groupKindOf,
  inNamespace,
  isNew,
  nameOf,
  type Triggered,
} from '../change.ts';
import { isDeleting, isTerminal, nodeNameOf, readinessOf } from '../controlled.ts';
import { awaitingTerm, awaitsObjects } from '../pod-warnings.ts';
import { SCRIPT_ANNOTATIONS } from '../simulation/script.ts';
import { namedClaimsOf } from './attachments.ts';
import { isTimelyRenewal } from './leases.ts';
import type { Triggers, WorkloadChange } from './types.ts';

const REFERENCED_KINDS: ReadonlySet<string> = new Set([
  '/Secret',
  '/ConfigMap',
  '/ServiceAccount',
  '/PersistentVolumeClaim',
  'resource.k8s.io/ResourceClaim',
  'storage.k8s.io/CSIDriver',
  'certificates.k8s.io/ClusterTrustBundle',
]);

/** Generated nodes have none: earlier releases stored them without. */
const termOf = (node: string): string | undefined =>
  simulatedIndex(node) === undefined ? `simulated:${node}` : undefined;

/** Without its node's term, a pod makes no work for the kubelet. */
export const simulatedNodeTerms = (node: KubeObject): string[] =>
  isSimulated(node) ? [termOf(nameOf(node)) ?? []].flat() : [];

const awaitedWork = (namespace = '', name = ''): WorkItem => ({
  ...work('simulated-pod', `${namespace}//${name}`),
  ifTerm: awaitingTerm(namespace),
});

function node(change: WorkloadChange): Triggered {
  const { object, old = object, gone, now } = change;
  const name = nameOf(object);
  if (simulatedIndex(name) === undefined && !isSimulated(object) && !isSimulated(old)) return [];
  const isJustGenerated =
    now !== undefined && generatedIndex(object) !== undefined && change.writer === SERVER_USER.name;
  const isReassigned = differs(change, (one) => [isSimulated(one), subnetOf(one) ?? null]);
  const isBack = readinessOf(old) === 'Unknown' && readinessOf(object) !== 'Unknown';
  const isDue =
    gone ||
    (isNew(change) && !isJustGenerated) ||
    isReassigned ||
    became(change, (one) => readinessOf(one) === 'Unknown');
  return [
    isDue && work('simulated-nodes'),
    (isReassigned || isBack || became(change, (one) => readinessOf(one) === 'True')) && {
      ...work('simulated-pod', name),
      ifTerm: `node:${name}`,
    },
  ];
}

/** For a cluster without workload controllers. A later status is left to whoever writes it. */
export const stoppedNode = (change: Change): WorkItem[] =>
  groupKindOf(change.object) === '/Node' && became(change, isSimulated) ? [work('stopped-nodes')] : [];

/** What a simulated kubelet reacts to, apart from the spec. */
function kubeletInputs(pod: KubeObject): JsonValue {
  const { annotations = {}, deletionTimestamp = null } = pod.metadata;
  const conditions = firstByKey(objects(at(pod, 'status', 'conditions')), ({ type }) => type);
  const gates = objects(at(pod, 'spec', 'readinessGates')).map(({ conditionType }) =>
    text(conditions.get(conditionType)?.status),
  );
  const script = SCRIPT_ANNOTATIONS.map((key) => annotations[key] ?? null);
  return [script, deletionTimestamp, gates, at(pod, 'status', 'resourceClaimStatuses') ?? null];
}

/** Someone other than the kubelet took the Ready condition away, as the node lifecycle controller does. */
const isMarkedUnready = (pod: KubeObject): boolean =>
  readinessOf(pod) !== 'True' && condition(at(pod, 'status', 'conditions'), 'ContainersReady')?.status === 'True';

/** For the pods on other nodes that wait for its volumes. */
function releasedClaims(change: WorkloadChange): Triggered {
  const { object, gone, now } = change;
  if (now === undefined || !(gone || became(change, isTerminal))) return [];
  return namedClaimsOf(object).map((name) => awaitedWork(object.metadata.namespace, name));
}

function pod(change: WorkloadChange): Triggered {
  const { object } = change;
  if (nodeNameOf(object) === '') return [];
  if (isTerminal(object) && !isDeleting(object)) return releasedClaims(change);
  const isDue =
    isNew(change) ||
    edited(change, 'spec') ||
    differs(change, kubeletInputs) ||
    became(change, isMarkedUnready) ||
    // The object may have been written since the kubelet looked for it.
    became(change, awaitsObjects);
  const ifTerm = termOf(nodeNameOf(object));
  return [
    isDue && { ...work('simulated-pod', inNamespace(object)), ...(ifTerm && { ifTerm }) },
    ...releasedClaims(change),
  ];
}

/** For pods that wait for this object. It is not among the triggers, whose kinds are read in full after a change of settings. */
export function referencedObject({ object, gone, now }: Change): Triggered {
  if (gone || now === undefined || !REFERENCED_KINDS.has(groupKindOf(object))) return [];
  return [awaitedWork(object.metadata.namespace, nameOf(object))];
}

/** A real kube-controller-manager expects heartbeats. */
function lease(change: WorkloadChange): Triggered {
  const { object } = change;
  if (inNamespace(object) !== 'kube-system/kube-controller-manager') return [];
  return [!isTimelyRenewal(change) && work('simulated-nodes')];
}

export const simulationTriggers: Triggers = { '/Node': node, '/Pod': pod, 'coordination.k8s.io/Lease': lease };
