/** Wakes the controller that gives Services and Ingresses a simulated address. */
import { at, size } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { isSimulated } from '../../../machinery/meta/simulation.ts';
import { controllerWork } from '../../../protocol/controller-work.ts';
import type { WorkItem } from '../../../protocol/keyspace.ts';
import { became, edited, inNamespace, isNew, type Triggered } from '../change.ts';
import { isDeleting } from '../controlled.ts';
import type { Triggers, WorkloadChange } from './types.ts';

/** A Service with a class belongs to the controller of that class. */
export const awaitsAddress = (object: KubeObject): boolean =>
  (object.kind === 'Ingress' ||
    (at(object, 'spec', 'type') === 'LoadBalancer' && at(object, 'spec', 'loadBalancerClass') === undefined)) &&
  !isDeleting(object) &&
  size(at(object, 'status', 'loadBalancer', 'ingress')) === 0;

export const addressWork = (object: KubeObject): WorkItem =>
  controllerWork('simulated-load-balancer', `${object.kind!.toLowerCase()}/${inNamespace(object)}`);

const ifSimulating =
  (trigger: (change: WorkloadChange) => WorkItem | false) =>
  (change: WorkloadChange): Triggered => [change.config.simulatedNodes > 0 && trigger(change)];

/** An emptied status is left alone: only a real controller does that, and it would do so again. */
function ingress(change: WorkloadChange): WorkItem | false {
  const isDue = isNew(change) || edited(change, 'spec') || edited(change, 'metadata', 'annotations');
  return isDue && awaitsAddress(change.object) && addressWork(change.object);
}

export const loadBalancerTriggers: Triggers = {
  '/Service': ifSimulating((change) => !change.gone && became(change, awaitsAddress) && addressWork(change.object)),
  'networking.k8s.io/Ingress': ifSimulating(ingress),
  'networking.k8s.io/IngressClass': ifSimulating(({ gone }) => !!gone && controllerWork('simulated-load-balancer')),
  '/Node': ifSimulating(
    ({ gone, object }) => !!gone && !isSimulated(object) && controllerWork('simulated-load-balancer'),
  ),
};
