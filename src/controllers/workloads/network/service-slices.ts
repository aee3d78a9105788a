/** Decides the EndpointSlices of a Service that selects pods. */

import { familyOf } from '../../../apiserver/registry/services/ranges.ts';
import { inNamespace } from '../../../apiserver/resources/change.ts';
import { SLICE_ACCOUNT } from '../../../apiserver/resources/workload-triggers/network.ts';
import { mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { type Hintable, hasAutoTopology, hintByCapacity, hintNearby, type ZoneCapacity } from './hints.ts';
import {
  familiesOf,
  groupByPorts,
  inheritedLabels,
  type Member,
  publishesUnready,
  triggerTime,
  withTriggerTime,
} from './members.ts';
import { type Group, type Notice, planSlices, type SlicePlan, sliceLabels } from './packing.ts';

const MAX_PER_SLICE = 100;

export interface Observed {
  service: KubeObject;
  members: readonly Member[];
  slices: readonly KubeObject[];
  /** The zone of each of the members' nodes that exists; empty if it has none. */
  zones: ReadonlyMap<string, string>;
  /** Only for `topology-mode: Auto`. */
  capacity: ZoneCapacity;
}

type Endpoint = JsonObject & Hintable & { conditions: { ready: boolean } };

const isReady = ({ conditions }: Endpoint): boolean => conditions.ready;

function endpointOf(service: KubeObject, member: Member, addressType: string, zone: string): Endpoint | undefined {
  const { serving, terminating, hostname, nodeName, targetRef } = member;
  const addresses = member.addresses.filter((address) => familyOf(address) === addressType);
  const conditions = { ready: publishesUnready(service) || (serving && !terminating), serving, terminating };
  return addresses.length > 0
    ? { addresses, conditions, hostname, nodeName, zone: zone || undefined, targetRef }
    : undefined;
}

/** The groups of one address family, and what became of its automatic hints. */
function* familyGroups(
  { service, members, slices, zones, capacity }: Observed,
  addressType: string,
): Sliced<[Group[], Notice[]]> {
  const groups = (yield* groupByPorts(members))
    .map((same) => ({
      addressType,
      ports: same[0]!.ports,
      endpoints: same
        .map((member) => endpointOf(service, member, addressType, zones.get(member.nodeName ?? '') ?? ''))
        .filter((endpoint) => endpoint !== undefined),
    }))
    .filter(({ endpoints }) => endpoints.length > 0);
  const ready = ([] as Endpoint[]).concat(...groups.map(({ endpoints }) => endpoints)).filter(isReady);
  const notices: Notice[] = [];
  if (hasAutoTopology(service)) {
    const obstacle = yield* hintByCapacity(ready, capacity);
    const wasHinted = slices.some(
      (slice) => slice.addressType === addressType && objects(slice.endpoints).some(({ hints }) => hints),
    );
    const message = `${obstacle ?? 'Topology Aware Hints has been enabled'}, addressType: ${addressType}`;
    if (obstacle) notices.push({ type: 'Warning', reason: 'TopologyAwareHintsDisabled', message });
    else if (!wasHinted) notices.push({ type: 'Normal', reason: 'TopologyAwareHintsEnabled', message });
  } else hintNearby(service, ready);
  return [groups.length > 0 ? groups : [{ addressType, ports: [], endpoints: [] }], notices];
}

export function* planServiceSlices(observed: Observed): Sliced<SlicePlan> {
  const { service, slices, zones } = observed;
  const isListed = ({ nodeName = '' }: Member): boolean => zones.has(nodeName) || publishesUnready(service);
  const members = observed.members.filter(isListed);
  const families: [Group[], Notice[]][] = [];
  for (const family of familiesOf(service)) families.push(yield* familyGroups({ ...observed, members }, family));
  const shown = new Map<string, boolean>();
  for (const { endpoints } of slices)
    for (const { targetRef, conditions } of objects(endpoints))
      shown.set(text(mapOf(targetRef).uid), mapOf(conditions).serving === true);
  const time = triggerTime(service, members, slices.length > 0 ? shown : undefined);
  const writes = yield* planSlices(slices, {
    owner: service,
    groups: families.flatMap(([groups]) => groups),
    maxPerSlice: MAX_PER_SLICE,
    labels: { ...inheritedLabels(service), ...sliceLabels(service.metadata.name!, SLICE_ACCOUNT) },
    annotations: (slice) => withTriggerTime(slice, time),
    enforcesAnnotations: false,
  });
  const notices = writes.put.length > 0 ? families.flatMap(([, own]) => own) : [];
  const skipped = observed.members.find((member) => !isListed(member));
  if (skipped !== undefined) {
    const [name, { targetRef, nodeName = '' }] = [inNamespace(service), skipped];
    const cause = `skipping Pod ${targetRef.name} for Service ${name}: Node ${nodeName} Not Found`;
    notices.push({ type: 'Warning', ...sliceFailure(service, cause) });
  }
  return { ...writes, notices };
}

export const sliceFailure = (service: KubeObject, cause: string): Omit<Notice, 'type'> => ({
  reason: 'FailedToUpdateEndpointSlices',
  message: `Error updating Endpoint Slices for Service ${inNamespace(service)}: ${cause}`,
});
