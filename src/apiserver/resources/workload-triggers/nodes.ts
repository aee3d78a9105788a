/** Wakes the controllers of nodes. Heartbeats wake none: the monitor checks them on a timer. */
import { at, condition, objects, text } from '../../../machinery/api/fields.ts';
import { deepEqual, type JsonValue, type KubeObject } from '../../../machinery/api/object.ts';
import { isSimulated, SIMULATE, SIMULATE_DURATION, simulatedIndex } from '../../../machinery/meta/simulation.ts';
import { controllerWork as work } from '../../../protocol/controller-work.ts';
import { firstByKey } from '../../../util/lists.ts';
import { became, edited, inNamespace, isNew, nameOf, type Triggered } from '../change.ts';
import { isDeleting, isTerminal, nodeNameOf, noExecuteTaints, noExecuteTerm, readinessOf } from '../controlled.ts';
import { betaLabelsDue, withConditionTaints } from '../node-conditions.ts';
import { isTimelyRenewal } from './leases.ts';
import type { Triggers, WorkloadChange } from './types.ts';

/** Whether an update changed what `view` shows of the object. */
const differs = ({ object, old }: WorkloadChange, view: (object: KubeObject) => JsonValue): boolean =>
  old !== undefined && !deepEqual(view(object), view(old));

function lifecycle(change: WorkloadChange): Triggered {
  const { object, gone, now } = change;
  const name = nameOf(object);
  const isReal = !isSimulated(object);
  const announces = isReal && now !== undefined;
  const monitor = work('node-lifecycle', 'monitor');
  if (gone) return [monitor, announces && work('node-lifecycle', `removed/${name}/${object.metadata.uid}`)];
  const isDue =
    // Its item may have been dropped while a real kube-controller-manager ran.
    (now === undefined && (isReal || readinessOf(object) !== 'True' || noExecuteTaints(object).length > 0)) ||
    withConditionTaints(object, '') !== undefined ||
    Object.keys(betaLabelsDue(object)).length > 0 ||
    became(change, (node) => readinessOf(node) === 'Unknown');
  const healthChanged =
    (isNew(change) && (isReal || readinessOf(object) !== 'True' || noExecuteTaints(object).length > 0)) ||
    differs(change, (node) => [readinessOf(node), noExecuteTaints(node), isSimulated(node)]) ||
    (readinessOf(object) !== 'True' && edited(change, 'metadata', 'labels'));
  return [
    isNew(change) && announces && work('node-lifecycle', `registered/${name}`),
    isDue && work('node-lifecycle', `node/${name}`),
    healthChanged && monitor,
  ];
}

function eviction(change: WorkloadChange): Triggered {
  const { object, old, gone } = change;
  const isTainted = noExecuteTaints(object).length > 0;
  const name = nameOf(object);
  if (!differs(change, noExecuteTaints))
    return [isTainted && (old === undefined || differs(change, readinessOf)) && work('taint-eviction', name)];
  return [
    work('taint-eviction', name),
    !gone && !isTainted && work('taint-eviction', `${name}/${JSON.stringify(noExecuteTaints(old!))}`),
  ];
}

function ipam(change: WorkloadChange): Triggered {
  const { object, gone, now, config } = change;
  if (!config.allocateNodeCIDRs) return [];
  const isWaiting = isNew(change) && text(at(object, 'spec', 'podCIDR')) === '';
  return [
    (gone || isNew(change) || edited(change, 'spec', 'podCIDR')) && work('node-ipam'),
    isWaiting && now === undefined && work('node-ipam', nameOf(object)),
  ];
}

function simulation(change: WorkloadChange): Triggered {
  const { object, gone, now } = change;
  const name = nameOf(object);
  if (simulatedIndex(name) === undefined) return [];
  const wasLookedAt = isNew(change) && now === undefined;
  return [
    (gone || wasLookedAt || became(change, (node) => readinessOf(node) === 'Unknown')) && work('simulated-nodes'),
    became(change, (node) => readinessOf(node) === 'True') && {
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
  const { object, gone } = change;
  const node = nodeNameOf(object);
  if (node === '') return [];
  const arrived = isNew(change) || edited(change, 'spec', 'nodeName');
  const needsKubelet =
    simulatedIndex(node) !== undefined &&
    (!isTerminal(object) || isDeleting(object)) &&
    (arrived || edited(change, 'spec') || differs(change, kubeletInputs) || became(change, isMarkedUnready));
  const isLeaving = gone ? !isDeleting(object) : became(change, isDeleting);
  const timerChanged = arrived || isLeaving || edited(change, 'spec', 'tolerations');
  return [
    timerChanged && { ...work('taint-eviction', node), ifTerm: noExecuteTerm(node) },
    needsKubelet && work('simulated-pod', inNamespace(object)),
  ];
}

/** A real kube-controller-manager expects heartbeats. */
function lease(change: WorkloadChange): Triggered {
  const { object, config } = change;
  if (config.simulatedNodes === 0 || inNamespace(object) !== 'kube-system/kube-controller-manager') return [];
  return [!isTimelyRenewal(change) && work('simulated-nodes')];
}

export const nodeTriggers: Triggers = {
  '/Node': (change) => [lifecycle, eviction, ipam, simulation].flatMap((trigger) => trigger(change)),
  '/Pod': pod,
  'coordination.k8s.io/Lease': lease,
};
