/** Wakes the controller that gives Services and Ingresses a simulated address. */
import { at, size } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { isSimulated } from '../../../machinery/meta/simulation.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import { became, edited, inNamespace, isNew, type Triggered } from '../change.ts';
import { isDeleting } from '../controlled.ts';
import type { Triggers, WorkloadChange } from './types.ts';

/** A Service with a class belongs to the controller of that class. */
export const awaitsAddress = (object: KubeObject): boolean =>
  (object.kind === 'Ingress' ||
    (at(object, 'spec', 'type') === 'LoadBalancer' && at(object, 'spec', 'loadBalancerClass') === undefined)) &&
  !isDeleting(object) &&
  size(at(object, 'status', 'loadBalancer', 'ingress')) === 0;

/** Of the cloud providers' load balancer and Ingress controllers. */
const CLOUD_FINALIZER =
  /^(?:service\.kubernetes\.io\/load-balancer-cleanup$|(?:service|ingress|group\.ingress)\.(?:k8s\.aws|eks\.amazonaws\.com|k8s\.alibaba)\/|networking\.gke\.io\/ingress-finalizer|gke\.networking\.io\/l4-)/;

/** The finalizers of a Service or Ingress whose controllers the simulated one stands in for. */
export const balancerFinalizers = (object: KubeObject): string[] =>
  at(object, 'spec', 'loadBalancerClass') === undefined
    ? (object.metadata.finalizers ?? []).filter((name) => CLOUD_FINALIZER.test(name))
    : [];

export const awaitsRelease = (object: KubeObject): boolean =>
  (isDeleting(object) || (object.kind === 'Service' && at(object, 'spec', 'type') !== 'LoadBalancer')) &&
  balancerFinalizers(object).length > 0;

export const addressWork = (object: KubeObject): WorkItem =>
  controllerWork('simulated-load-balancer', `${object.kind!.toLowerCase()}/${inNamespace(object)}`);

const ifSimulating =
  (trigger: (change: WorkloadChange) => WorkItem | false) =>
  (change: WorkloadChange): Triggered => [change.config.simulatedNodes > 0 && trigger(change)];

/** An emptied status is left alone: only a real controller does that, and it would do so again. */
function ingress(change: WorkloadChange): WorkItem | false {
  const isDue = isNew(change) || edited(change, 'spec') || edited(change, 'metadata', 'annotations');
  return ((isDue && awaitsAddress(change.object)) || became(change, awaitsRelease)) && addressWork(change.object);
}

export const loadBalancerTriggers: Triggers = {
  '/Service': ifSimulating(
    (change) => (became(change, awaitsAddress) || became(change, awaitsRelease)) && addressWork(change.object),
  ),
  'networking.k8s.io/Ingress': ifSimulating(ingress),
  'networking.k8s.io/IngressClass': ifSimulating(({ gone }) => !!gone && controllerWork('simulated-load-balancer')),
  '/Node': ifSimulating(
    ({ gone, object }) => !!gone && !isSimulated(object) && controllerWork('simulated-load-balancer'),
  ),
};
