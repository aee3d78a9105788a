/** Wakes the controllers of Endpoints and EndpointSlices. */
import { at, list, size, text } from '../../../machinery/api/fields.ts';
import { deepEqual, type JsonValue, type KubeObject } from '../../../machinery/api/object.ts';
import { controllerWork as work } from '../../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import { controllerUser } from '../../authn/loopback.ts';
import { edited, inNamespace, isNew, nameOf, statesOf, type Triggered } from '../change.ts';
import { isDeleting, isReady, isTerminal, nodeNameOf } from '../controlled.ts';
import { labelSubject, type Triggers, type WorkloadChange } from './types.ts';

export const SERVICE_NAME = 'kubernetes.io/service-name';
export const SLICE_MANAGED_BY = 'endpointslice.kubernetes.io/managed-by';
export const ENDPOINTS_MANAGED_BY = 'endpoints.kubernetes.io/managed-by';
/** Also the value of {@link ENDPOINTS_MANAGED_BY}. */
export const ENDPOINTS_ACCOUNT = 'endpoint-controller';
export const SLICE_ACCOUNT = 'endpointslice-controller';
export const MIRRORING_ACCOUNT = 'endpointslicemirroring-controller';

/** The value of {@link SLICE_MANAGED_BY}. */
export const sliceManager = (account: string): string => `${account}.k8s.io`;

export const hasSelector = (service: KubeObject): boolean => size(at(service, 'spec', 'selector')) > 0;

export const selectsPods = (service: KubeObject): boolean =>
  hasSelector(service) && at(service, 'spec', 'type') !== 'ExternalName';

const isManagedEndpoints = ({ metadata }: KubeObject): boolean =>
  metadata.labels?.[ENDPOINTS_MANAGED_BY] === ENDPOINTS_ACCOUNT;

export const isMirrorable = ({ metadata }: KubeObject): boolean =>
  metadata.labels?.['endpointslice.kubernetes.io/skip-mirror'] !== 'true' &&
  metadata.annotations?.['control-plane.alpha.kubernetes.io/leader'] === undefined;

export const canBeEndpoint = (pod: KubeObject): boolean =>
  !isTerminal(pod) && list(at(pod, 'status', 'podIPs')).length > 0;

export const zoneOf = ({ metadata }: KubeObject): string => metadata.labels?.['topology.kubernetes.io/zone'] ?? '';

/** What a node adds to the capacity of its zone, for `topology-mode: Auto`. Undefined for one that does not count. */
export function zoneCapacityOf(node: KubeObject): { zone: string; cpu: string } | undefined {
  const isControlPlane = ['control-plane', 'master'].some(
    (role) => node.metadata.labels?.[`node-role.kubernetes.io/${role}`] !== undefined,
  );
  if (isControlPlane || !isReady(node)) return undefined;
  return { zone: zoneOf(node), cpu: text(at(node, 'status', 'allocatable', 'cpu')) || '0' };
}

/** An item about the Services that select any of these pods. */
export const podsWork = (pods: readonly KubeObject[]): WorkItem =>
  work('endpointslice', `pods:${[...new Set(pods.map(labelSubject))].join('\n')}`);

const shownOf = (pod: KubeObject | undefined): JsonValue | undefined =>
  pod && [labelSubject(pod), list(at(pod, 'status', 'podIPs')), nodeNameOf(pod), isReady(pod), isDeleting(pod)];

function pod(change: WorkloadChange): Triggered {
  const states = statesOf(change).map((state) => (state && canBeEndpoint(state) ? state : undefined));
  const labelled = states.filter((state): state is KubeObject => size(state?.metadata.labels) > 0);
  return [labelled.length > 0 && !deepEqual(shownOf(states[0]), shownOf(states[1])) && podsWork(labelled)];
}

function node(change: WorkloadChange): Triggered {
  const { object, old } = change;
  const name = nameOf(object);
  const [before, after] = statesOf(change).map((state) => state && zoneCapacityOf(state));
  const isZoned = zoneOf(object) !== '' || zoneOf(old ?? object) !== '';
  const moved = isNew(change) || zoneOf(old ?? object) !== zoneOf(object);
  return [
    moved && { ...work('endpointslice', `node:${name}`), ifTerm: `node:${name}` },
    isZoned && !deepEqual(before, after) && work('endpointslice', 'zones:'),
  ];
}

function service(change: WorkloadChange): Triggered {
  const { object, old, gone } = change;
  const subject = inNamespace(object);
  if (gone) return [work('endpoints', subject), !hasSelector(object) && work('endpointslice-mirroring', subject)];
  const changed = isNew(change) || edited(change, 'spec') || edited(change, 'metadata', 'labels');
  const hinted = changed || edited(change, 'metadata', 'annotations');
  return [
    changed && selectsPods(object) && work('endpoints', subject),
    hinted && selectsPods(object) && work('endpointslice', `service:${subject}`),
    hasSelector(object) !== (old === undefined || hasSelector(old)) && work('endpointslice-mirroring', subject),
  ];
}

function endpoints(change: WorkloadChange): Triggered {
  const { object, old = object, writer } = change;
  if (writer === controllerUser(ENDPOINTS_ACCOUNT)) return [];
  return [
    !isNew(change) && isManagedEndpoints(old) && work('endpoints', inNamespace(object)),
    (isMirrorable(object) || isMirrorable(old)) && work('endpointslice-mirroring', inNamespace(object)),
  ];
}

function endpointSlice({ object, old = object, writer }: WorkloadChange): Triggered {
  return [object, old].flatMap((slice) => {
    const { [SERVICE_NAME]: name, [SLICE_MANAGED_BY]: manager } = slice.metadata.labels ?? {};
    const wakes = (account: string): boolean =>
      Boolean(name) && manager === sliceManager(account) && writer !== controllerUser(account);
    return [
      wakes(SLICE_ACCOUNT) && work('endpointslice', `service:${inNamespace(slice, name)}`),
      wakes(MIRRORING_ACCOUNT) && work('endpointslice-mirroring', inNamespace(slice, name)),
    ];
  });
}

export const networkTriggers: Triggers = {
  '/Pod': pod,
  '/Node': node,
  '/Service': service,
  '/Endpoints': endpoints,
  'discovery.k8s.io/EndpointSlice': endpointSlice,
};
