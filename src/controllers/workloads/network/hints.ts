/**
 * Routing hints of endpoints: from `trafficDistribution`, or in proportion to each zone's CPU.
 *
 * Unlike upstream, a change of a node's zone takes effect at once, and removing `topology-mode` records no
 * `TopologyAwareHintsDisabled`.
 */

import { at } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { sum } from '../../../util/counts.ts';
import type { Sliced } from '../../runtime/step-meter.ts';

/** How much more than its share of traffic an endpoint may get. */
const OVERLOAD = 1.2;

export type Hintable = { zone: string | undefined; nodeName: string | undefined; hints?: JsonObject };

/** Millicores of the ready nodes by zone. A node without a zone or CPU is counted under the empty name. */
export type ZoneCapacity = ReadonlyMap<string, number>;

export function hasAutoTopology({ metadata: { annotations = {} } }: KubeObject): boolean {
  const mode =
    annotations['service.kubernetes.io/topology-aware-hints'] ?? annotations['service.kubernetes.io/topology-mode'];
  return mode === 'Auto' || mode === 'auto';
}

/** Sets the hints of ready endpoints to their own zone and node. */
export function hintNearby(service: KubeObject, ready: readonly Hintable[]): void {
  const distribution = at(service, 'spec', 'trafficDistribution');
  if (distribution === undefined) return;
  for (const endpoint of ready) {
    const { zone } = endpoint;
    const node = distribution === 'PreferSameNode' ? endpoint.nodeName : undefined;
    if (zone || node)
      endpoint.hints = { ...(zone && { forZones: [{ name: zone }] }), ...(node && { forNodes: [{ name: node }] }) };
  }
}

/** Sets the hints of ready endpoints, so that each zone gets its share. Returns the reason if that is not possible. */
export function* hintByCapacity(ready: readonly Hintable[], capacity: ZoneCapacity): Sliced<string | undefined> {
  if (capacity.has('') || capacity.size < 2)
    return 'Insufficient Node information: allocatable CPU or zone not specified on one or more nodes';
  const counts = `(${ready.length} endpoints, ${capacity.size} zones)`;
  if (ready.length < capacity.size) return `Insufficient number of endpoints ${counts}`;
  const total = sum(capacity.values());
  const byZone = Map.groupBy(ready, ({ zone }) => zone);
  const zones = [...capacity].map(([name, cpu]) => {
    const share = (cpu / total) * ready.length;
    const minimum = Math.ceil(share * (1 / OVERLOAD));
    const own = byZone.get(name) ?? [];
    return { name, minimum, own, surplus: own.length - Math.max(share, minimum) };
  });
  if (sum(zones.map(({ minimum }) => minimum)) > ready.length)
    return `Unable to allocate minimum required endpoints to each zone without exceeding overload threshold ${counts}`;
  if (ready.some(({ zone }) => zone === undefined)) return 'One or more endpoints do not have a zone specified';
  for (const endpoint of ready) endpoint.hints = { forZones: [{ name: endpoint.zone! }] };
  for (;;) {
    yield 5 * zones.length;
    zones.sort((a, b) => b.surplus - a.surplus);
    const [giver, taker] = [zones[0]!, zones.at(-1)!];
    const gaps = [giver.surplus, -taker.surplus];
    if (Math.max(...gaps) < 1 || Math.min(...gaps) < 0.5 || giver.own.length === 0) return undefined;
    giver.own.pop()!.hints = { forZones: [{ name: taker.name }] };
    giver.surplus--;
    taker.surplus++;
  }
}
