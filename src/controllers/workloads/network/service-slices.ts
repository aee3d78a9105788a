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

export const MAX_PER_SLICE = 100;

/** Slices that are known to be right. */
export interface Settled {
  /** Those that any of them has. */
  addressTypes: ReadonlySet<string>;
  lists(addressType: string, pod: string): boolean;
  all(): readonly KubeObject[];
}

export interface Observed {
  service: KubeObject;
  members: readonly Member[];
  slices: readonly KubeObject[];
  /** The zone of each of the members' nodes that exists; empty if it has none. */
  zones: ReadonlyMap<string, string>;
  /** Only for `topology-mode: Auto`. */
  capacity: ZoneCapacity;
  /** They are not among `slices`, and `members` may lack the pods that only they list. */
  settled?: Settled;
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
  { service, members, slices, zones, capacity, settled }: Observed,
  addressType: string,
): Sliced<[Group[], Notice[]]> {
  const open = members.filter(({ targetRef }) => !settled?.lists(addressType, targetRef.name));
  const groups = (yield* groupByPorts(open))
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
  const isEmpty = groups.length === 0 && !settled?.addressTypes.has(addressType);
  return [isEmpty ? [{ addressType, ports: [], endpoints: [] }] : groups, notices];
}

/** The published readiness by pod uid. A pod on which the slices disagree has none. */
function shownIn(slices: readonly KubeObject[]): Map<string, boolean | undefined> {
  const shown = new Map<string, boolean | undefined>();
  for (const { endpoints } of slices)
    for (const { targetRef, conditions } of objects(endpoints)) {
      const [uid, serving] = [text(mapOf(targetRef).uid), mapOf(conditions).serving === true];
      shown.set(uid, shown.has(uid) && shown.get(uid) !== serving ? undefined : serving);
    }
  return shown;
}

function triggerTimeOf({ service, members, slices, settled }: Observed): string | undefined {
  const families = familiesOf(service);
  const addressed = members.filter(({ addresses }) => addresses.some((one) => families.includes(familyOf(one))));
  const hasSlices = slices.length > 0 || (settled?.addressTypes.size ?? 0) > 0;
  return triggerTime(service, addressed, hasSlices ? shownIn(slices) : undefined);
}

export function* planServiceSlices(observed: Observed): Sliced<SlicePlan> {
  const { service, slices, zones, settled } = observed;
  const isListed = ({ nodeName = '' }: Member): boolean => zones.has(nodeName) || publishesUnready(service);
  const members = observed.members.filter(isListed);
  const families: [Group[], Notice[]][] = [];
  for (const family of familiesOf(service)) families.push(yield* familyGroups({ ...observed, members }, family));
  const time = triggerTimeOf({ ...observed, members });
  const writes = yield* planSlices(slices, {
    owner: service,
    groups: families.flatMap(([groups]) => groups),
    maxPerSlice: MAX_PER_SLICE,
    labels: { ...inheritedLabels(service), ...sliceLabels(service.metadata.name!, SLICE_ACCOUNT) },
    annotations: (slice) => withTriggerTime(slice, time),
    enforcesAnnotations: false,
    settled: settled?.all,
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
