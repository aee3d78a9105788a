/** Wakes the controller of simulated nodes, and their kubelet. */

import { at, condition, objects, text } from '../../../machinery/api/fields.ts';
import { SERVER_USER } from '../../../machinery/api/identity.ts';
import type { JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import {
  generatedIndex,
  isSimulated,
  SIMULATE,
  SIMULATE_DURATION,
  simulatedIndex,
  subnetOf,
} from '../../../machinery/meta/simulation.ts';
import { controllerWork as work } from '../../../protocol/controller-work.ts';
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
import { isTimelyRenewal } from './leases.ts';
import type { Triggers, WorkloadChange } from './types.ts';

const REFERENCED_KINDS: ReadonlySet<string> = new Set([
  '/Secret',
  '/ConfigMap',
  '/ServiceAccount',
  '/PersistentVolumeClaim',
  'storage.k8s.io/CSIDriver',
  'certificates.k8s.io/ClusterTrustBundle',
]);

/** Generated nodes have none: earlier releases stored them without. */
const termOf = (node: string): string | undefined =>
  simulatedIndex(node) === undefined ? `simulated:${node}` : undefined;

/** Without its node's term, a pod makes no work for the kubelet. */
export const simulatedNodeTerms = (node: KubeObject): string[] =>
  isSimulated(node) ? [termOf(nameOf(node)) ?? []].flat() : [];

function node(change: WorkloadChange): Triggered {
  const { object, old = object, gone, now } = change;
  const name = nameOf(object);
  if (simulatedIndex(name) === undefined && !isSimulated(object) && !isSimulated(old)) return [];
  const isJustGenerated =
    now !== undefined && generatedIndex(object) !== undefined && change.writer === SERVER_USER.name;
  const isReassigned = differs(change, (one) => [isSimulated(one), subnetOf(one) ?? null]);
  const isDue =
    gone ||
    (isNew(change) && !isJustGenerated) ||
    isReassigned ||
    became(change, (one) => readinessOf(one) === 'Unknown');
  return [
    isDue && work('simulated-nodes'),
    (isReassigned || became(change, (one) => readinessOf(one) === 'True')) && {
      ...work('simulated-pod', name),
      ifTerm: `node:${name}`,
    },
  ];
}

/** What a simulated kubelet reacts to, apart from the spec. */
function kubeletInputs(pod: KubeObject): JsonValue {
  const { annotations = {} } = pod.metadata;
  const conditions = firstByKey(objects(at(pod, 'status', 'conditions')), ({ type }) => type);
  const gates = objects(at(pod, 'spec', 'readinessGates')).map(({ conditionType }) =>
    text(conditions.get(conditionType)?.status),
  );
  return [annotations[SIMULATE] ?? null, annotations[SIMULATE_DURATION] ?? null, isDeleting(pod), gates];
}

/** Someone other than the kubelet took the Ready condition away, as the node lifecycle controller does. */
const isMarkedUnready = (pod: KubeObject): boolean =>
  readinessOf(pod) !== 'True' && condition(at(pod, 'status', 'conditions'), 'ContainersReady')?.status === 'True';

function pod(change: WorkloadChange): Triggered {
  const { object } = change;
  if (nodeNameOf(object) === '' || (isTerminal(object) && !isDeleting(object))) return [];
  const isDue =
    isNew(change) ||
    edited(change, 'spec') ||
    differs(change, kubeletInputs) ||
    became(change, isMarkedUnready) ||
    // The object may have been written since the kubelet looked for it.
    became(change, awaitsObjects);
  const ifTerm = termOf(nodeNameOf(object));
  return [isDue && { ...work('simulated-pod', inNamespace(object)), ...(ifTerm && { ifTerm }) }];
}

/** For pods that wait for this object. It is not among the triggers, whose kinds are read in full after a change of settings. */
export function referencedObject({ object, gone, now }: Change): Triggered {
  if (gone || now === undefined || !REFERENCED_KINDS.has(groupKindOf(object))) return [];
  const { namespace = '', name } = object.metadata;
  return [{ ...work('simulated-pod', `${namespace}//${name}`), ifTerm: awaitingTerm(namespace) }];
}

/** A real kube-controller-manager expects heartbeats. */
function lease(change: WorkloadChange): Triggered {
  const { object } = change;
  if (inNamespace(object) !== 'kube-system/kube-controller-manager') return [];
  return [!isTimelyRenewal(change) && work('simulated-nodes')];
}

export const simulationTriggers: Triggers = { '/Node': node, '/Pod': pod, 'coordination.k8s.io/Lease': lease };
