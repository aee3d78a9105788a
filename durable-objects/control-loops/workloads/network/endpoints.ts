/** Reads Services, pods and nodes, and writes Endpoints and EndpointSlices. */
import { builtinRow } from '../../../../src/admission/lookup.ts';
import { at, mapOf } from '../../../../src/api/fields.ts';
import { matchesLabelSelector, requirementsOf } from '../../../../src/api/label-selector.ts';
import type { JsonObject, KubeObject } from '../../../../src/api/object.ts';
import { unitsOf } from '../../../../src/api/quantity.ts';
import { controllerWork } from '../../../../src/protocol/controller-work.ts';
import type { WorkItem } from '../../../../src/protocol/keyspace.ts';
import { inNamespace } from '../../../../src/resources/change.ts';
import {
  canBeEndpoint,
  ENDPOINTS_ACCOUNT,
  hasSelector,
  isMirrorable,
  MIRRORING_ACCOUNT,
  podsWork,
  SLICE_ACCOUNT,
  selectsPods,
  zoneCapacityOf,
  zoneOf,
} from '../../../../src/resources/workload-triggers/network.ts';
import { parseLabelSubject } from '../../../../src/resources/workload-triggers/types.ts';
import { type Cluster, core, type Filter, type Handler, pathTo } from '../../cluster.ts';
import { pathOf } from '../../connection.ts';
import { type EventText, inform, warn } from '../../events.ts';
import type { Outcome } from '../../outcome.ts';
import { pods } from '../pods.ts';
import { unlessRejected } from '../rejection.ts';
import { bySubject } from '../subjects.ts';
import { hasAutoTopology, type ZoneCapacity } from './hints.ts';
import { type Member, memberOf } from './members.ts';
import { planMirroredSlices } from './mirrored-slices.ts';
import { type SlicePlan, sliceLabels } from './packing.ts';
import { planServiceSlices, sliceFailure } from './service-slices.ts';
import { nextEndpoints } from './subsets.ts';

const [services, endpoints, nodes] = [core('services'), core('endpoints'), core('nodes')];
const endpointSlices = builtinRow('discovery.k8s.io/v1', 'endpointslices');
/** Up to this many nodes are read by name, and more by a list. */
const NODES_BY_NAME = 16;

const labelled = (namespace: string, matchLabels: JsonObject): Filter => ({
  namespace,
  selector: { labels: requirementsOf({ matchLabels })!, fields: [] },
});

const selectorOf = (service: KubeObject): JsonObject => mapOf(at(service, 'spec', 'selector'));

async function readMembers(cluster: Cluster, service: KubeObject): Promise<Member[]> {
  const members: Member[] = [];
  await cluster.each(pods, labelled(service.metadata.namespace!, selectorOf(service)), (pod) => {
    // A copy does not keep the pod's whole text alive.
    if (canBeEndpoint(pod)) members.push(structuredClone(memberOf(service, pod)));
  });
  return members;
}

async function readSlices(cluster: Cluster, namespace: string, name: string, account: string): Promise<KubeObject[]> {
  const slices: KubeObject[] = [];
  await cluster.each(endpointSlices, labelled(namespace, sliceLabels(name, account)), (slice) => slices.push(slice));
  return slices;
}

async function readZones(cluster: Cluster, members: readonly Member[]): Promise<Map<string, string>> {
  const names = new Set(members.flatMap(({ nodeName }) => nodeName ?? []));
  const zones = new Map<string, string>();
  const note = (node: KubeObject | undefined): unknown =>
    node && zones.set(...structuredClone<[string, string]>([node.metadata.name!, zoneOf(node)]));
  if (names.size > NODES_BY_NAME) await cluster.each(nodes, {}, note);
  else await Promise.all([...names].map((name) => cluster.get(nodes, '', name).then(note)));
  return zones;
}

async function readCapacity(cluster: Cluster): Promise<ZoneCapacity> {
  const capacity = new Map<string, number>();
  await cluster.each(nodes, {}, (node) => {
    const own = zoneCapacityOf(node);
    if (own === undefined) return;
    const cpu = Number(unitsOf(own.cpu, -3));
    const zone = cpu > 0 ? own.zone : '';
    capacity.set(zone, (capacity.get(zone) ?? 0) + cpu);
  });
  return capacity;
}

/** Creates before it updates and deletes, so that an endpoint that moves is never missing. */
function applyPlan(cluster: Cluster, owner: KubeObject, component: string, plan: SlicePlan): Promise<Outcome> {
  const describe = (cause: string): EventText => ({ component, ...sliceFailure(owner, cause) });
  return unlessRejected(cluster, owner, describe, async () => {
    for (const slice of plan.put)
      if (!slice.metadata.name) await cluster.api.create(pathOf(endpointSlices, owner.metadata.namespace!), slice);
    for (const slice of plan.put)
      if (slice.metadata.name) await cluster.api.update(pathTo(endpointSlices, slice), slice);
    for (const slice of plan.remove) await cluster.delete(endpointSlices, slice);
    for (const { type, ...event } of plan.notices)
      await (type === 'Warning' ? warn : inform)(cluster, owner, { component, ...event, once: true });
  });
}

export async function syncEndpoints(cluster: Cluster, item: string): Promise<Outcome> {
  const [namespace = '', name = ''] = item.split('/');
  const [service, current] = await Promise.all([services, endpoints].map((row) => cluster.get(row, namespace, name)));
  if (service === undefined && current !== undefined) await cluster.delete(endpoints, current);
  if (service === undefined || !selectsPods(service)) return 'done';
  const next = nextEndpoints(service, await readMembers(cluster, service), current);
  if (next === undefined) return 'done';
  const describe = (cause: string): EventText => ({
    component: ENDPOINTS_ACCOUNT,
    reason: current ? 'FailedToUpdateEndpoint' : 'FailedToCreateEndpoint',
    message: `Failed to ${current ? 'update endpoint' : 'create endpoint for service'} ${item}: ${cause}`,
  });
  return unlessRejected(cluster, next, describe, () =>
    current
      ? cluster.api.update(pathTo(endpoints, next), next)
      : cluster.api.create(pathOf(endpoints, namespace), next),
  );
}

/** The garbage collector deletes the slices of a deleted Service. */
async function syncServiceSlices(cluster: Cluster, item: string): Promise<Outcome> {
  const [namespace = '', name = ''] = item.split('/');
  const service = await cluster.get(services, namespace, name);
  if (service === undefined || !selectsPods(service)) return 'done';
  const members = await readMembers(cluster, service);
  const zones = await readZones(cluster, members);
  const capacity = hasAutoTopology(service) ? await readCapacity(cluster) : new Map();
  const slices = await readSlices(cluster, namespace, name, SLICE_ACCOUNT);
  const plan = planServiceSlices({ service, members, slices, zones, capacity });
  return applyPlan(cluster, service, 'endpoint-slice-controller', plan);
}

export async function mirrorEndpoints(cluster: Cluster, item: string): Promise<Outcome> {
  const [namespace = '', name = ''] = item.split('/');
  const [service, source] = await Promise.all([services, endpoints].map((row) => cluster.get(row, namespace, name)));
  const slices = await readSlices(cluster, namespace, name, MIRRORING_ACCOUNT);
  if (service !== undefined && !hasSelector(service) && source !== undefined && isMirrorable(source))
    return applyPlan(cluster, source, 'endpoint-slice-mirroring-controller', planMirroredSlices(source, slices));
  for (const slice of slices) await cluster.delete(endpointSlices, slice);
  return 'done';
}

const sliceWork = (service: KubeObject): WorkItem => controllerWork('endpointslice', `service:${inNamespace(service)}`);

function wakeSelectors(cluster: Cluster, item: string): Promise<void> {
  const subjects = item.split('\n').map(parseLabelSubject);
  return cluster.enqueueFor(services, { namespace: subjects[0]!.namespace }, (service) =>
    selectsPods(service) &&
    subjects.some(({ labels }) => matchesLabelSelector({ matchLabels: selectorOf(service) }, labels))
      ? [controllerWork('endpoints', inNamespace(service)), sliceWork(service)]
      : [],
  );
}

export const syncEndpointSlices: Handler = bySubject({
  service: syncServiceSlices,
  pods: wakeSelectors,
  node: (cluster, name) =>
    cluster.enqueueFor(pods, { term: `node:${name}` }, (pod) => (canBeEndpoint(pod) ? [podsWork([pod])] : [])),
  zones: (cluster) =>
    cluster.enqueueFor(services, {}, (service) => (hasAutoTopology(service) ? [sliceWork(service)] : [])),
});
