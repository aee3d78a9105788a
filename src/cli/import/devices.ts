/** Keeps the devices that the source has given to omitted namespaces from being free in the copy. */

import { builtinRow } from '../../apiserver/admission/lookup.ts';
import { deviceId } from '../../machinery/api/device-id.ts';
import { at, mapOf, objects } from '../../machinery/api/fields.ts';
import type { JsonObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { labelOf, type Notes } from './notes.ts';
import type { Staging } from './staging.ts';

export const SLICES: Resource = builtinRow('resource.k8s.io/v1', 'resourceslices');

/** The ids of those that the claim has to itself. */
export const exclusiveDevices = (claim: JsonObject): string[] =>
  objects(at(claim, 'status', 'allocation', 'devices', 'results'))
    .filter(({ adminAccess, shareID }) => adminAccess !== true && shareID === undefined)
    .map(deviceId);

export function removeOmittedDevices(staging: Staging, omitted: ReadonlySet<string>, notes: Notes): void {
  staging.rewrite(SLICES, (slice) => {
    const spec = mapOf(slice.spec);
    const all = objects(spec.devices);
    const devices = all.filter(
      ({ name }) => !omitted.has(deviceId({ driver: spec.driver, pool: at(spec, 'pool', 'name'), device: name })),
    );
    if (devices.length === all.length) return slice;
    notes.add("Changed: the devices of other namespaces' claims are left out", labelOf(slice));
    return { ...slice, spec: { ...spec, devices } };
  });
}
