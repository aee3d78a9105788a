/** Wakes the count of what is failing, which the cluster's Cluster object shows. */
import { isAggregated } from '../../../machinery/api/api-service.ts';
import { at, objects, size } from '../../../machinery/api/fields.ts';
import { deepEqual, type JsonValue, type KubeObject } from '../../../machinery/api/object.ts';
import { GATEWAY_GROUP, ownParentsOf } from '../../../machinery/meta/gateway.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import { became, edited, groupKindOf, isNew, statesOf, type Triggered } from '../change.ts';
import { isTerminal, nodeNameOf } from '../controlled.ts';
import { isExposedBalancer } from '../health/balancers.ts';
import { unhandledLabels } from '../health/operated.ts';
import { podFailsFrom, podStateOf } from '../health/pods.ts';
import { endsByItself } from '../health/turns.ts';
import { workloadFailsFrom, workloadHealthOf } from '../health/workloads.ts';
import { shortfallOf } from '../readiness.ts';
import type { Triggers, WorkloadChange } from './types.ts';

/** The index term of the pods and workloads that are failing, or can come to fail without another write. */
export const FAILING = 'failing';
/** The index term of the Ingresses, HTTPRoutes, load balancers, webhooks and aggregated APIs that depend on a Service. */
export const EXPOSED = 'exposed';
/** Changes within this interval share an item, and so one write in `system`. */
const BATCH_MS = 5_000;

const WORKLOADS = [
  '/ReplicationController',
  'apps/Deployment',
  'apps/ReplicaSet',
  'apps/StatefulSet',
  'apps/DaemonSet',
  'batch/Job',
];

function failsFrom(object: KubeObject): number | undefined {
  if (groupKindOf(object) === '/Pod') {
    const state = podStateOf(object);
    return state && podFailsFrom(state);
  }
  const health = WORKLOADS.includes(groupKindOf(object)) ? workloadHealthOf(object.kind!, object) : undefined;
  return health && workloadFailsFrom(health);
}

const hookedServices = ({ webhooks }: KubeObject): JsonValue | undefined => {
  const configs = objects(webhooks).flatMap(({ clientConfig }) => (at(clientConfig, 'service') ? [clientConfig!] : []));
  return configs.length > 0 ? configs : undefined;
};

const [INGRESS, HTTP_ROUTE] = ['networking.k8s.io/Ingress', `${GATEWAY_GROUP}/HTTPRoute`];

const routing = ({ spec = null, status = null, metadata }: KubeObject): JsonValue => [
  spec,
  status,
  metadata.annotations ?? null,
  metadata.deletionTimestamp ?? null,
];

const balancing = (service: KubeObject): JsonValue | undefined =>
  isExposedBalancer(service) ? service.spec : undefined;

/** By kind: what the verdict reads of an object, or undefined if it leads to no Service. */
const ENTRY_POINTS: ReadonlyMap<string, (object: KubeObject) => JsonValue | undefined> = new Map([
  [INGRESS, (one: KubeObject) => (size(at(one, 'status', 'loadBalancer', 'ingress')) > 0 ? routing(one) : undefined)],
  // Its status changes with its problems, also if their cause is another object.
  [HTTP_ROUTE, (one: KubeObject) => (ownParentsOf(one).length > 0 ? routing(one) : undefined)],
  ['/Service', balancing],
  ['admissionregistration.k8s.io/ValidatingWebhookConfiguration', hookedServices],
  ['admissionregistration.k8s.io/MutatingWebhookConfiguration', hookedServices],
  [
    'apiextensions.k8s.io/CustomResourceDefinition',
    ({ spec }: KubeObject) => hookedServices({ metadata: {}, webhooks: [at(spec, 'conversion', 'webhook') ?? null] }),
  ],
  [
    'apiregistration.k8s.io/APIService',
    (one: KubeObject) => (isAggregated(one) ? [one.spec!, one.status ?? null] : undefined),
  ],
]);

export function healthTerms(object: KubeObject): string[] {
  if (failsFrom(object) !== undefined) return [FAILING];
  return ENTRY_POINTS.get(groupKindOf(object))?.(object) === undefined ? [] : [EXPOSED];
}

/** With `probe`, the requests that have passed are sent again. */
export const countWork = (now = 0, subject: '' | 'probe' = ''): WorkItem =>
  controllerWork('workload-health', subject, Math.ceil(now / BATCH_MS) * BATCH_MS);

const count = ({ now }: WorkloadChange): WorkItem => countWork(now?.getTime());
const countIfFailing = (change: WorkloadChange): WorkItem => ({ ...count(change), ifTerm: FAILING });

function ownChange(change: WorkloadChange): WorkItem | undefined {
  const [before, after] = statesOf(change).map((state) => state && failsFrom(state));
  if (before === after) return undefined;
  // One more failing replica changes no count. Finding that out at once spares the cluster another alarm.
  return after === 0 ? controllerWork('workload-health', 'compare') : count(change);
}

/** Another pod may have been waiting for its turn, and may still not fit. */
function pod(change: WorkloadChange): Triggered {
  const { object, gone } = change;
  const hasEnded = gone ? !isTerminal(object) : change.old !== undefined && became(change, isTerminal);
  const releases = hasEnded && endsByItself(object) && nodeNameOf(object) !== '';
  return [ownChange(change) ?? (releases && countIfFailing(change))];
}

/** Its rejected pods count only until it has recovered. */
function workload(change: WorkloadChange): Triggered {
  const isInOrder = (one: KubeObject): boolean => shortfallOf(one.kind!, one) === undefined;
  return [ownChange(change) ?? (change.old !== undefined && became(change, isInOrder) && countIfFailing(change))];
}

/** An Ingress that 0.4.0 has stored lacks the term. */
const countIfExposed = (change: WorkloadChange): WorkItem => ({
  ...count(change),
  ...(change.config.ingress === 'off' && { ifTerm: EXPOSED }),
});

const readyEndpoints = ({ endpoints, ports = null }: KubeObject): JsonValue | undefined => {
  const ready = objects(endpoints).filter(({ conditions }) => at(conditions, 'ready') !== false);
  return ready.length > 0 ? [ports, ready.map(({ addresses = null }) => addresses)] : undefined;
};

const changes = (change: WorkloadChange, view: (one: KubeObject) => JsonValue | undefined): boolean => {
  const [before, after] = statesOf(change).map((state) => state && view(state));
  return !deepEqual(before, after);
};

/** Of a custom resource with the scale subresource, which can explain a Service without pods. */
export const customWorkload = (change: WorkloadChange): Triggered => [
  changes(change, unhandledLabels) && countIfExposed(change),
];

export const healthTriggers: Triggers = {
  ...Object.fromEntries(WORKLOADS.map((kind) => [kind, workload])),
  ...Object.fromEntries(
    [...ENTRY_POINTS].map(([kind, view]) => [
      kind,
      (change: WorkloadChange) => [
        changes(change, view) &&
          countWork(change.now?.getTime(), kind === INGRESS || kind === HTTP_ROUTE ? '' : 'probe'),
      ],
    ]),
  ),
  '/Pod': pod,
  'batch/CronJob': (change) => [edited(change, 'status', 'lastSuccessfulTime') && countIfFailing(change)],
  '/Service': (change) => [
    changes(change, balancing)
      ? count(change)
      : (change.gone || isNew(change) || edited(change, 'spec')) && countIfExposed(change),
  ],
  'discovery.k8s.io/EndpointSlice': (change) => [changes(change, readyEndpoints) && countIfExposed(change)],
};
