/** Wakes HorizontalPodAutoscalers. Items are `NAMESPACE/NAME`, or `:TERM` for all that have an index term. */
import { at, condition, int, mapOf, pathKeys, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { controllerWork } from '../../../protocol/controller-work.ts';
import type { WorkItem } from '../../../protocol/keyspace.ts';
import { controllerUser } from '../../authn/loopback.ts';
import { edited, groupKindOf, inNamespace, type Triggered } from '../change.ts';
import type { Triggers, WorkloadChange } from './types.ts';

export const AUTOSCALER_ACCOUNT = 'horizontal-pod-autoscaler';
export const ANY_AUTOSCALER = 'autoscaler';
/** A reference may be longer than the name of any object. */
const MAX_TERM_LENGTH = 700;

const targetTerm = (namespace: string | undefined, groupKind: string, name: string | undefined): string =>
  `autoscaled:${JSON.stringify([namespace, groupKind, name]).slice(0, MAX_TERM_LENGTH)}`;

export function autoscalerTerms({ metadata, spec }: KubeObject): string[] {
  const { apiVersion, kind, name } = mapOf(at(spec, 'scaleTargetRef'));
  const groupKind = groupKindOf({ apiVersion: text(apiVersion), kind: text(kind) });
  return [ANY_AUTOSCALER, targetTerm(metadata.namespace, groupKind, text(name))];
}

export const autoscalerWork = (subject: string): WorkItem => controllerWork('horizontalpodautoscaler', subject);

const wake = (term: string): WorkItem => ({ ...autoscalerWork(`:${term}`), ifTerm: term });

/** The first pod and the last one decide whether selectors overlap. Other changes of the count wait for the next poll. */
export function scaleTarget(change: WorkloadChange): Triggered {
  const { object, old, scale } = change;
  const hasPods = (one: KubeObject): boolean =>
    int(at(one, ...pathKeys(scale?.statusReplicasPath ?? 'status.replicas'))) > 0;
  const paths = [scale?.specReplicasPath ?? 'spec.replicas', scale?.labelSelectorPath ?? 'spec.selector'];
  const changed =
    old === undefined || hasPods(object) !== hasPods(old) || paths.some((path) => edited(change, ...pathKeys(path)));
  return [changed && wake(targetTerm(object.metadata.namespace, groupKindOf(object), object.metadata.name))];
}

const availabilityOf = (service: KubeObject): string => {
  const available = condition(at(service, 'status', 'conditions'), 'Available');
  return `${available?.status} ${available?.reason}`;
};

/** Any group may serve metrics or a target. */
function apiService({ object, old }: WorkloadChange): Triggered {
  return [(old === undefined || availabilityOf(object) !== availabilityOf(old)) && wake(ANY_AUTOSCALER)];
}

export const autoscalingTriggers: Triggers = {
  'autoscaling/HorizontalPodAutoscaler': ({ object, writer, gone }) => [
    (gone || writer !== controllerUser(AUTOSCALER_ACCOUNT)) && autoscalerWork(inNamespace(object)),
  ],
  '/ReplicationController': scaleTarget,
  'apps/Deployment': scaleTarget,
  'apps/ReplicaSet': scaleTarget,
  'apps/StatefulSet': scaleTarget,
  'apiregistration.k8s.io/APIService': apiService,
  'apiextensions.k8s.io/CustomResourceDefinition': (change) => [
    edited(change, 'metadata', 'generation') && wake(ANY_AUTOSCALER),
  ],
};
