/** Wakes HorizontalPodAutoscalers. Items are `NAMESPACE/NAME`, `NAMESPACE/` for all of a namespace, or `:TERM` for all that have an index term. */

import { aggregatedVersion } from '../../../machinery/api/api-service.ts';
import { at, condition, int, mapOf, pathKeys, text } from '../../../machinery/api/fields.ts';
import type { JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import { SIMULATE_LOAD, SIMULATE_USAGE } from '../../../machinery/meta/simulation.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import { controllerUser } from '../../authn/loopback.ts';
import { apiServiceWork } from '../api-service-work.ts';
import { differs, edited, groupKindOf, inNamespace, type Triggered } from '../change.ts';
import { readinessOf } from '../controlled.ts';
import { containerStatusesOf } from '../pod-warnings.ts';
import type { Triggers, WorkloadChange } from './types.ts';

export const AUTOSCALER_ACCOUNT = 'horizontal-pod-autoscaler';
export const ANY_AUTOSCALER = 'autoscaler';
/** A reference may be longer than the name of any object. */
const MAX_TERM_LENGTH = 700;
/** Changes of simulated metrics within this interval share an item. */
const METRICS_BATCH_MS = 2_000;

const targetTerm = (namespace: string | undefined, groupKind: string, name: string | undefined): string =>
  `autoscaled:${JSON.stringify([namespace, groupKind, name]).slice(0, MAX_TERM_LENGTH)}`;

export function autoscalerTerms({ metadata, spec }: KubeObject): string[] {
  const { apiVersion, kind, name } = mapOf(at(spec, 'scaleTargetRef'));
  const groupKind = groupKindOf({ apiVersion: text(apiVersion), kind: text(kind) });
  return [ANY_AUTOSCALER, targetTerm(metadata.namespace, groupKind, text(name))];
}

export const autoscalerWork = (subject: string): WorkItem => controllerWork('horizontalpodautoscaler', subject);

const wake = (term: string): WorkItem => ({ ...autoscalerWork(`:${term}`), ifTerm: term });

const rolledOutGeneration = ({ status }: KubeObject): JsonValue =>
  (at(status, 'updatedReplicas') === at(status, 'replicas') && at(status, 'observedGeneration')) || null;

function loadOf({ metadata, status }: KubeObject): JsonValue {
  const load = metadata.annotations?.[SIMULATE_LOAD];
  return [load ?? null, at(status, 'readyReplicas') ?? at(status, 'numberReady') ?? null];
}

function usageOf(pod: KubeObject): JsonValue {
  const { annotations = {}, labels = {}, generation = 0 } = pod.metadata;
  const running = containerStatusesOf(pod).map(({ state }) => at(state, 'running') !== undefined);
  return [
    [SIMULATE_USAGE, SIMULATE_LOAD].map((key) => annotations[key] ?? null),
    labels,
    generation,
    readinessOf(pod),
    running,
  ];
}

/** Simulated metrics change only with a write, so their autoscalers are woken instead of polling. */
function metricsChanged(change: WorkloadChange, inputsOf: (object: KubeObject) => JsonValue): WorkItem | false {
  const { object, gone, now, config } = change;
  if (!config.simulatedMetrics || now === undefined || !(gone || differs(change, inputsOf))) return false;
  const due = Math.ceil(now.getTime() / METRICS_BATCH_MS) * METRICS_BATCH_MS;
  return { ...controllerWork('horizontalpodautoscaler', `${object.metadata.namespace}/`, due), ifTerm: ANY_AUTOSCALER };
}

/** The first pod and the last one decide whether selectors overlap. Other changes of the count wait for the next poll. */
export function scaleTarget(change: WorkloadChange): Triggered {
  const { object, old, scale } = change;
  const hasPods = (one: KubeObject): boolean =>
    int(at(one, ...pathKeys(scale?.statusReplicasPath ?? 'status.replicas'))) > 0;
  const paths = [scale?.specReplicasPath ?? 'spec.replicas', scale?.labelSelectorPath ?? 'spec.selector'];
  const changed =
    old === undefined || hasPods(object) !== hasPods(old) || paths.some((path) => edited(change, ...pathKeys(path)));
  // Without metrics, nothing else tells it that the pods now have other requests.
  const isRolledOut = change.config.simulatedNodes > 0 && differs(change, rolledOutGeneration);
  return [
    metricsChanged(change, loadOf),
    (changed || isRolledOut) && wake(targetTerm(object.metadata.namespace, groupKindOf(object), object.metadata.name)),
  ];
}

const availabilityOf = (service: KubeObject): string => {
  const available = condition(at(service, 'status', 'conditions'), 'Available');
  return `${available?.status} ${available?.reason}`;
};

/** Any group may serve metrics or a target. */
function apiService({ object, old, now }: WorkloadChange): Triggered {
  return [
    (old === undefined || availabilityOf(object) !== availabilityOf(old)) && wake(ANY_AUTOSCALER),
    // After a change of settings, simulated metrics may have begun or ceased to stand in for its server.
    ...(now === undefined && aggregatedVersion(object)?.simulated ? apiServiceWork(object, undefined) : []),
  ];
}

export const autoscalingTriggers: Triggers = {
  'autoscaling/HorizontalPodAutoscaler': ({ object, writer, gone }) => [
    (gone || writer !== controllerUser(AUTOSCALER_ACCOUNT)) && autoscalerWork(inNamespace(object)),
  ],
  '/Pod': (change) => [metricsChanged(change, usageOf)],
  '/ReplicationController': scaleTarget,
  'apps/Deployment': scaleTarget,
  'apps/ReplicaSet': scaleTarget,
  'apps/StatefulSet': scaleTarget,
  'apiregistration.k8s.io/APIService': apiService,
  'apiextensions.k8s.io/CustomResourceDefinition': (change) => [
    edited(change, 'metadata', 'generation') && wake(ANY_AUTOSCALER),
  ],
};
