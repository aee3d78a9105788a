/** What the network controllers read of Services, pods, nodes and slices. */
import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { inNamespace } from '../../../apiserver/resources/change.ts';
import {
  canBeEndpoint,
  selectsPods,
  zoneCapacityOf,
  zoneOf,
} from '../../../apiserver/resources/workload-triggers/network.ts';
import { at, mapOf } from '../../../machinery/api/fields.ts';
import { requirementsOf } from '../../../machinery/api/label-selector.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { unitsOf } from '../../../machinery/api/quantity.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { stringifyJson } from '../../../machinery/codec/json/json.ts';
import { type ControllerClient, core, type Filter } from '../../runtime/client.ts';
import type { Summaries } from '../../runtime/view-snapshot.ts';
import { readList, type View, walked } from '../../runtime/views.ts';
import type { ZoneCapacity } from './hints.ts';
import { type Member, memberOf, namedTargets, type StoredMember, withPorts } from './members.ts';
import { sliceLabels } from './packing.ts';

export const endpointSlices: Resource = builtinRow('discovery.k8s.io/v1', 'endpointslices');
const [services, pods, nodes] = [core('services'), core('pods'), core('nodes')];
/** Up to this many nodes are read by name. After hibernation, the view of all nodes is a full read. */
const NODES_BY_NAME = 16;

export interface Place {
  name: string;
  zone: string;
  /** Millicores. Undefined for a node that does not count for its zone. */
  cpu: number | undefined;
}

export interface Selecting {
  subject: string;
  matchLabels: JsonObject;
}

const labelled = (namespace: string, matchLabels: JsonObject): Filter => ({
  namespace,
  selector: { labels: requirementsOf({ matchLabels })!, fields: [] },
});

const selectorOf = (service: KubeObject): JsonObject => mapOf(at(service, 'spec', 'selector'));

export async function readSelecting(cluster: ControllerClient, namespace: string): Promise<Selecting[]> {
  const summarize = (service: KubeObject): Selecting | undefined =>
    selectsPods(service) ? { subject: inNamespace(service), matchLabels: selectorOf(service) } : undefined;
  return readList(cluster, { name: 'selectors', resource: services, filter: { namespace }, summarize });
}

export function membersView(service: KubeObject): View<StoredMember> {
  const named = namedTargets(service);
  return {
    name: `members of ${service.metadata.name}`,
    version: stringifyJson([...named]),
    resource: pods,
    filter: labelled(service.metadata.namespace!, selectorOf(service)),
    summarize: (pod) => (canBeEndpoint(pod) ? memberOf(service, named, pod) : undefined),
  };
}

export async function allMembers(
  cluster: ControllerClient,
  service: KubeObject,
  stored: Summaries<StoredMember>,
): Promise<Member[]> {
  await walked(cluster, stored);
  return cluster.meter.run(withPorts(service, stored.values()));
}

/** An update without managed fields keeps the stored ones. */
function withoutManagedFields(slice: KubeObject): KubeObject {
  const { managedFields: _, ...metadata } = slice.metadata;
  return { ...slice, metadata };
}

export function slicesView(namespace: string, service: string, account: string): View<KubeObject> {
  const filter = labelled(namespace, sliceLabels(service, account));
  return { name: 'slices', resource: endpointSlices, filter, summarize: withoutManagedFields };
}

export const readSlices = (
  cluster: ControllerClient,
  namespace: string,
  service: string,
  account: string,
): Promise<KubeObject[]> => readList(cluster, slicesView(namespace, service, account));

function placeOf(node: KubeObject): Place {
  const own = zoneCapacityOf(node);
  return { name: node.metadata.name!, zone: zoneOf(node), cpu: own && Number(unitsOf(own.cpu, -3)) };
}

export const placesView: View<Place> = { name: 'zones', resource: nodes, filter: {}, summarize: placeOf };

const readPlaces = (cluster: ControllerClient): Promise<Place[]> => readList(cluster, placesView);

export async function readZones(cluster: ControllerClient, members: readonly Member[]): Promise<Map<string, string>> {
  const names = new Set<string>();
  for (const { nodeName } of members) if (nodeName !== undefined && names.size <= NODES_BY_NAME) names.add(nodeName);
  const readPlace = async (name: string): Promise<Place[]> => {
    const node = await cluster.get(nodes, '', name);
    return node ? [structuredClone(placeOf(node))] : [];
  };
  const places =
    names.size > NODES_BY_NAME ? await readPlaces(cluster) : (await Promise.all([...names].map(readPlace))).flat();
  return new Map(places.map(({ name, zone }) => [name, zone]));
}

export async function readCapacity(cluster: ControllerClient): Promise<ZoneCapacity> {
  const capacity = new Map<string, number>();
  for (const { zone: own, cpu } of await readPlaces(cluster)) {
    if (cpu === undefined) continue;
    const zone = cpu > 0 ? own : '';
    capacity.set(zone, (capacity.get(zone) ?? 0) + cpu);
  }
  return capacity;
}
