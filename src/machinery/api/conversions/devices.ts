/** `resource.k8s.io/v1beta1`, where a request has no `exactly` and a device keeps its fields in `basic`. */
import { mapOf, objects } from '../fields.ts';
import type { JsonObject, KubeObject } from '../object.ts';

const V1 = 'resource.k8s.io/v1';
const V1BETA1 = 'resource.k8s.io/v1beta1';

type Change = (value: JsonObject) => JsonObject;

/** Copies the objects along a path, and changes those in the list at its end. */
function changedAt(value: JsonObject, [key, ...rest]: readonly string[], change: Change): JsonObject {
  const inner = value[key!];
  if (inner === undefined || inner === null) return value;
  return { ...value, [key!]: rest.length > 0 ? changedAt(mapOf(inner), rest, change) : objects(inner).map(change) };
}

const requestToV1: Change = ({ name = '', firstAvailable, ...exactly }) => ({
  name,
  ...(Object.values(exactly).some((value) => value !== '') && { exactly }),
  ...(firstAvailable !== undefined && { firstAvailable }),
});

const requestFromV1: Change = ({ name = '', exactly, firstAvailable }) => ({
  name,
  deviceClassName: '',
  ...mapOf(exactly),
  ...(firstAvailable !== undefined && { firstAvailable }),
});

const deviceToV1: Change = ({ name = '', basic }) => ({ name, ...mapOf(basic) });
const deviceFromV1: Change = ({ name = '', ...basic }) => ({ name, basic });

const LISTS: ReadonlyMap<string, { path: string[]; toV1: Change; fromV1: Change }> = new Map([
  ['ResourceClaim', { path: ['spec', 'devices', 'requests'], toV1: requestToV1, fromV1: requestFromV1 }],
  [
    'ResourceClaimTemplate',
    { path: ['spec', 'spec', 'devices', 'requests'], toV1: requestToV1, fromV1: requestFromV1 },
  ],
  ['ResourceSlice', { path: ['spec', 'devices'], toV1: deviceToV1, fromV1: deviceFromV1 }],
]);

function converted(object: KubeObject, direction: 'toV1' | 'fromV1', apiVersion: string): KubeObject {
  const list = LISTS.get(object.kind ?? '');
  return { ...(list ? (changedAt(object, list.path, list[direction]) as KubeObject) : object), apiVersion };
}

export const isDeviceV1beta1 = (groupVersion: string | undefined): boolean => groupVersion === V1BETA1;

/** An object of `v1beta1` in the shape of `v1` and `v1beta2`; any other object as it is. */
export const devicesToV1 = (object: KubeObject): KubeObject =>
  isDeviceV1beta1(object.apiVersion) ? converted(object, 'toV1', V1) : object;

export const devicesToV1beta1 = (object: KubeObject): KubeObject => converted(object, 'fromV1', V1BETA1);

/** Lets code that knows only the shape of `v1` change an object in place. */
export function changeAsV1(object: KubeObject, change: (object: KubeObject) => void): void {
  const v1 = devicesToV1(object);
  change(v1);
  if (v1 !== object) Object.assign(object, devicesToV1beta1(v1));
}
