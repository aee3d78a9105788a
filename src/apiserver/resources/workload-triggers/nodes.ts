/** Wakes the controllers of nodes. Heartbeats wake none: the monitor checks them on a timer. */
import { at, text } from '../../../machinery/api/fields.ts';
import { isSimulated } from '../../../machinery/meta/simulation.ts';
import { controllerWork as work } from '../../../protocol/services/controller-work.ts';
import { became, differs, edited, isNew, nameOf, type Triggered } from '../change.ts';
import { isDeleting, nodeNameOf, noExecuteTaints, noExecuteTerm, readinessOf } from '../controlled.ts';
import { betaLabelsDue, withConditionTaints } from '../node-conditions.ts';
import type { Triggers, WorkloadChange } from './types.ts';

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
    (gone || isNew(change) || edited(change, 'spec', 'podCIDR') || differs(change, isSimulated)) && work('node-ipam'),
    isWaiting && now === undefined && work('node-ipam', nameOf(object)),
  ];
}

function pod(change: WorkloadChange): Triggered {
  const { object, gone } = change;
  const node = nodeNameOf(object);
  if (node === '') return [];
  const arrived = isNew(change) || edited(change, 'spec', 'nodeName');
  const isLeaving = gone ? !isDeleting(object) : became(change, isDeleting);
  const timerChanged = arrived || isLeaving || edited(change, 'spec', 'tolerations');
  return [timerChanged && { ...work('taint-eviction', node), ifTerm: noExecuteTerm(node) }];
}

export const nodeTriggers: Triggers = {
  '/Node': (change) => [lifecycle, eviction, ipam].flatMap((trigger) => trigger(change)),
  '/Pod': pod,
};
