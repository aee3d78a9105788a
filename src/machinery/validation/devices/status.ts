import { utf8Length } from '../../../util/go-strings.ts';
import { MAX_ALLOCATION_CONFIGS, MAX_ALLOCATION_RESULTS, MAX_CLAIM_CONSUMERS } from '../../api/claim-limits.ts';
import { isOn } from '../../api/features.ts';
import { deepEqual, flatKey, type JsonObject, type KubeObject } from '../../api/object.ts';
import { has, missing, part, parts, requiredOneOf, text, texts } from '../../meta/checks.ts';
import { addressText, parseCidr } from '../../meta/cidr.ts';
import { structure } from '../../meta/structures.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { conditionErrors } from '../shared/conditions.ts';
import { nodeSelectorErrors } from '../shared/node-selector.ts';
import type { Validator } from '../shared/validator.ts';
import { driverNameErrors } from '../volumes/persistent-sources.ts';
import {
  bindingConditionErrors,
  deviceTolerationErrors,
  dnsLabelCauses,
  listErrors,
  poolNameErrors,
  rawObjectErrors,
  uuidErrors,
} from './checks.ts';
import {
  deviceConfigurationErrors,
  type Requests,
  requestListErrors,
  requestNames,
  requestReferenceErrors,
} from './claims.ts';

/** Status of ResourceClaims: what was allocated, and for whom (pkg/apis/resource/validation). */

const MAX_CONDITIONS = 8;
const MAX_DATA = 10 * 1024;
const MAX_ADDRESSES = 16;
const MAX_INTERFACE = 256;
const MAX_HARDWARE = 128;

function deviceNameErrors(device: JsonObject, at: string): StatusCause[] {
  return [
    ...driverNameErrors(text(device.driver), `${at}.driver`),
    ...poolNameErrors(text(device.pool), `${at}.pool`),
    ...dnsLabelCauses(text(device.device), `${at}.device`),
  ];
}

const shareErrors = (device: JsonObject, at: string) =>
  has(device, 'shareID') ? uuidErrors(text(device.shareID), `${at}.shareID`) : [];

const consumerErrors = (consumer: JsonObject, at: string) => missing(consumer, at, ['resource', 'name', 'uid']);

/** A device of a pool, and which share of it, as upstream shows them. */
const deviceId = ({ driver, pool, device, shareID }: JsonObject): JsonObject => ({
  Driver: text(driver),
  Pool: text(pool),
  Device: text(device),
  ShareID: text(shareID),
});
const idText = (device: JsonObject) => JSON.stringify(deviceId(device));

function addressErrors(address: string, at: string): StatusCause[] {
  const cidr = parseCidr(address);
  if (cidr === undefined) {
    const why = 'must be a valid address in CIDR form, (e.g. 10.9.8.7/24 or 2001:db8::1/64)';
    return [causes.invalid(at, address, why)];
  }
  const mapped = cidr.mapped && cidr.length > 32;
  const canonical = `${addressText(cidr.mapped ? 4 : cidr.family, cidr.address)}/${mapped ? cidr.length - 96 : cidr.length}`;
  if (address === canonical) return [];
  return [causes.invalid(at, address, `must be in canonical form (${JSON.stringify(canonical)})`)];
}

function networkErrors(data: JsonObject, at: string): StatusCause[] {
  const limits = [
    ['interfaceName', MAX_INTERFACE],
    ['hardwareAddress', MAX_HARDWARE],
  ] as const;
  return [
    ...limits.flatMap(([key, max]) => (utf8Length(text(data[key])) > max ? [causes.tooLong(`${at}.${key}`, max)] : [])),
    ...listErrors(texts(data, 'ips'), `${at}.ips`, addressErrors, { max: MAX_ADDRESSES, key: (ip) => ip }),
  ];
}

function deviceErrors(device: JsonObject, at: string, allocated: ReadonlySet<string>): StatusCause[] {
  const out = [...deviceNameErrors(device, at), ...shareErrors(device, at)];
  if (!allocated.has(idText(device))) {
    out.push(causes.invalid(at, deviceId(device), 'must be an allocated device in the claim'));
  }
  const count = parts(device, 'conditions').length;
  if (count > MAX_CONDITIONS) out.push(causes.tooMany(`${at}.conditions`, count, MAX_CONDITIONS));
  out.push(...conditionErrors(device, at));
  if (has(device, 'data')) out.push(...rawObjectErrors(device.data, `${at}.data`, MAX_DATA, false));
  return [...out, ...networkErrors(part(device, 'networkData'), `${at}.networkData`)];
}

function resultErrors(result: JsonObject, at: string, requests: Requests): StatusCause[] {
  return [
    ...requestReferenceErrors(text(result.request), `${at}.request`, requests),
    ...deviceNameErrors(result, at),
    ...bindingConditionErrors(result, at),
    ...(isOn('AllocatedTolerationValidation')
      ? listErrors(parts(result, 'tolerations'), `${at}.tolerations`, deviceTolerationErrors)
      : []),
    ...shareErrors(result, at),
  ];
}

function configErrors(config: JsonObject, at: string, requests: Requests): StatusCause[] {
  return [
    ...requiredOneOf(config.source, `${at}.source`, ['FromClaim', 'FromClass']),
    ...requestListErrors(config, at, requests),
    ...deviceConfigurationErrors(config, at, false),
  ];
}

function allocationErrors(allocation: JsonObject, requests: Requests): StatusCause[] {
  const at = 'status.allocation';
  const devices = part(allocation, 'devices');
  return [
    ...listErrors(
      parts(devices, 'results'),
      `${at}.devices.results`,
      (one, here) => resultErrors(one, here, requests),
      {
        max: MAX_ALLOCATION_RESULTS,
      },
    ),
    ...listErrors(parts(devices, 'config'), `${at}.devices.config`, (one, here) => configErrors(one, here, requests), {
      max: MAX_ALLOCATION_CONFIGS,
    }),
    ...(has(allocation, 'nodeSelector')
      ? nodeSelectorErrors(part(allocation, 'nodeSelector'), `${at}.nodeSelector`)
      : []),
  ];
}

function reservationErrors(status: JsonObject, before: JsonObject, deleted: boolean): StatusCause[] {
  const at = 'status.reservedFor';
  const [consumers, consumersBefore] = [parts(status, 'reservedFor'), parts(before, 'reservedFor')];
  if (consumers.length === 0) return [];
  if (!has(status, 'allocation')) return [causes.forbidden(at, 'may not be specified when `allocated` is not set')];
  const known = new Set(consumersBefore.map(flatKey));
  if (!deleted || consumers.every((one) => known.has(flatKey(one)))) return [];
  const why = 'new entries may not be added while `deallocationRequested` or `deletionTimestamp` are set';
  return [causes.forbidden(at, why)];
}

function statusErrors(claim: KubeObject, old: KubeObject): StatusCause[] {
  const [status, before] = [part(claim, 'status'), part(old, 'status')];
  const [allocation, allocationBefore] = [part(status, 'allocation'), part(before, 'allocation')];
  const allocated = new Set(parts(part(allocation, 'devices'), 'results').map(idText));
  const out = [
    ...listErrors(parts(status, 'reservedFor'), 'status.reservedFor', consumerErrors, {
      max: MAX_CLAIM_CONSUMERS,
      key: ({ uid }) => text(uid),
    }),
    ...listErrors(parts(status, 'devices'), 'status.devices', (one, at) => deviceErrors(one, at, allocated), {
      key: deviceId,
    }),
    ...reservationErrors(status, before, typeof claim.metadata.deletionTimestamp === 'string'),
  ];
  if (!has(status, 'allocation')) return out;
  if (!has(before, 'allocation')) return [...out, ...allocationErrors(allocation, requestNames(part(claim, 'spec')))];
  if (deepEqual(allocation, allocationBefore)) return out;
  return [...out, causes.invalid('status.allocation', structure('AllocationResult', allocation), 'field is immutable')];
}

/** The status of ResourceClaims. */
export const deviceStatusValidators: readonly [string, Validator][] = [
  ['resource.k8s.io/resourceclaims/status', { update: statusErrors }],
];
