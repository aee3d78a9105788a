import { devicesToV1 } from '../../../machinery/api/conversions/devices.ts';
import { CLASS_SUFFIX, podClaimOf } from '../../../machinery/api/extended-resource-claims.ts';
import { int, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { add, max, type ResourceList } from '../../../machinery/api/resource-lists.ts';
import type { Evaluator } from './evaluator.ts';

const COUNT = 'count/resourceclaims.resource.k8s.io';
/** Devices that one claim can get, which asking for all counts as. */
const MOST_DEVICES = 32;

function devicesOf({ deviceClassName, allocationMode, count }: JsonObject): ResourceList {
  const devices = allocationMode === 'ExactCount' ? int(count) : allocationMode === 'All' ? MOST_DEVICES : 0;
  return { [`${text(deviceClassName)}${CLASS_SUFFIX}`]: String(devices) };
}

/** Whether the write adds a kind of consumer, which can end a claim's share in its pod's allowance. */
function reservesPodClaim(object: KubeObject, old: KubeObject | undefined): boolean {
  const [now, before] = [podClaimOf(object), old && podClaimOf(old)];
  return (['isReservedForPod', 'isReservedForOthers'] as const).some((key) => now?.[key] && !before?.[key]);
}

/** Claims of devices count by themselves and by the devices that they ask for, for each device class. */
export const resourceClaims: Evaluator = {
  handles: ({ subresource, operation, object, old }) =>
    operation !== 'DELETE' && (subresource === '' || (subresource === 'status' && reservesPodClaim(object, old))),
  limitsStatus: true,
  counts: (name) => name === COUNT || name.endsWith(CLASS_SUFFIX),
  inScope: () => false,
  usage: (claim) => {
    const { spec } = devicesToV1(claim);
    let total: ResourceList = { [COUNT]: '1' };
    for (const request of objects(mapOf(mapOf(spec).devices).requests)) {
      const alternatives = objects(request.firstAvailable);
      if (alternatives.length > 0) total = add(total, alternatives.map(devicesOf).reduce(max, {}));
      else if (request.exactly !== undefined) total = add(total, devicesOf(mapOf(request.exactly)));
    }
    return total;
  },
};
