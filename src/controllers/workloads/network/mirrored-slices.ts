/** Decides the EndpointSlices that mirror the Endpoints of a Service without a selector. */

import { normalizeAddress } from '../../../apiserver/config/fields/network.ts';
import { familyOf } from '../../../apiserver/registry/services/ranges.ts';
import { MIRRORING_ACCOUNT } from '../../../apiserver/resources/workload-triggers/network.ts';
import { objects, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { withTriggerTime } from './members.ts';
import { type Group, planSlices, type SlicePlan, sliceLabels } from './packing.ts';
import { MAX_REPACKED_BYTES, repack, type Subset } from './subsets.ts';

const MAX_PER_SUBSET = 1_000;
const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';

function groupsOf({ addresses, notReadyAddresses, ports }: Subset): Group[] {
  const all = [...addresses, ...notReadyAddresses]
    .slice(0, MAX_PER_SUBSET)
    .map(({ ip, hostname, nodeName, targetRef }, index) => ({
      addresses: [normalizeAddress(text(ip))],
      conditions: { ready: index < addresses.length },
      hostname: text(hostname) || undefined,
      nodeName,
      targetRef,
    }));
  const byFamily = Map.groupBy(all, (endpoint) => familyOf(endpoint.addresses[0]!));
  return [...byFamily].map(([addressType, endpoints]) => ({ addressType, ports, endpoints }));
}

export function* planMirroredSlices(endpoints: KubeObject, slices: readonly KubeObject[]): Sliced<SlicePlan> {
  const subsets = yield* repack(objects(endpoints.subsets), MAX_REPACKED_BYTES);
  if (subsets === undefined) {
    const message = `The subsets were not mirrored to EndpointSlices: grouped by port, their addresses take more than ${MAX_REPACKED_BYTES >> 20} MiB`;
    return {
      put: [],
      remove: [],
      kept: [],
      notices: [{ type: 'Warning', reason: 'TooManyAddressesToMirror', message }],
    };
  }
  const { [LAST_APPLIED]: _, ...annotations } = withTriggerTime(endpoints, undefined);
  const writes = yield* planSlices(slices, {
    owner: endpoints,
    groups: subsets.flatMap(groupsOf),
    maxPerSlice: MAX_PER_SUBSET,
    labels: { ...endpoints.metadata.labels, ...sliceLabels(endpoints.metadata.name!, MIRRORING_ACCOUNT) },
    annotations: () => annotations,
    enforcesAnnotations: true,
  });
  const skipped = subsets
    .map(({ addresses, notReadyAddresses }) => addresses.length + notReadyAddresses.length)
    .reduce((sum, count) => sum + Math.max(0, count - MAX_PER_SUBSET), 0);
  const message = `A max of ${MAX_PER_SUBSET} addresses can be mirrored to EndpointSlices per Endpoints subset. ${skipped} addresses were skipped`;
  return { ...writes, notices: skipped > 0 ? [{ type: 'Warning', reason: 'TooManyAddressesToMirror', message }] : [] };
}
