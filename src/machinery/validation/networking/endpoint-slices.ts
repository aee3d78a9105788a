import { repeatedIndexes } from '../../../util/lists.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../api/object.ts';
import {
  each,
  has,
  oneOf,
  optionalText,
  part,
  parts,
  requiredOneOf,
  text,
  texts,
  unchanged,
} from '../../meta/checks.ts';
import { addressErrors, canonicalAddressErrors } from '../../meta/cidr.ts';
import { isIPv4 } from '../../meta/ip.ts';
import { labelValueErrors, qualifiedNameErrors } from '../../meta/labels.ts';
import { dnsLabelErrors, dnsSubdomainErrors } from '../../meta/names.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import type { Validator } from '../shared/validator.ts';
import { endpointAddressErrors } from './endpoints.ts';

const MAX_ENDPOINTS = 1000;
const MAX_PORTS = 20_000;
const MAX_ADDRESSES = 100;
const MAX_HINTS = 8;

function fqdnErrors(name: string, at: string): StatusCause[] {
  if (name === '') return [causes.required(at)];
  const bare = name.replace(/\.$/, '');
  const errors = dnsSubdomainErrors(bare);
  if (errors.length > 0) return [causes.invalid(at, bare, errors.join(','))];
  const labels = bare.split('.');
  if (labels.length < 2) {
    return [causes.invalid(at, bare, 'should be a domain with at least two segments separated by dots')];
  }
  const bad = labels.find((label) => dnsLabelErrors(label).length > 0);
  return bad === undefined ? [] : [causes.invalid(at, bad, dnsLabelErrors(bad).join(','))];
}

/** Causes in one address of an endpoint, by the type that the slice is of; `list` is the path of all of them. */
function addressCauses(type: string, address: string, list: string, i: number): StatusCause[] {
  const at = `${list}[${i}]`;
  if (type === 'FQDN') return fqdnErrors(address, at);
  if (type !== 'IPv4' && type !== 'IPv6') return [];
  const errors = type === 'IPv4' ? addressErrors(address) : canonicalAddressErrors(address);
  if (errors.length > 0) return each(at, address, errors);
  const fits = isIPv4(address) === (type === 'IPv4');
  const wrong = fits ? [] : [causes.invalid(list, address, `must be an ${type} address`)];
  return [...wrong, ...endpointAddressErrors(address, at)];
}

const HINTS: readonly (readonly [key: string, rule: (name: string) => string[]])[] = [
  ['forZones', labelValueErrors],
  ['forNodes', dnsSubdomainErrors],
];

function hintErrors(hints: JsonObject, at: string): StatusCause[] {
  const out: StatusCause[] = [];
  for (const [key, rule] of HINTS) {
    const names = parts(hints, key).map(({ name }) => text(name));
    if (names.length > MAX_HINTS) return [...out, causes.tooMany(`${at}.${key}`, names.length, MAX_HINTS)];
    for (const [i, name] of names.entries()) {
      const path = `${at}.${key}[${i}].name`;
      if (names.indexOf(name) < i) out.push(causes.duplicate(path, name));
      out.push(...each(path, name, rule(name)));
    }
  }
  return out;
}

function endpointErrors(endpoint: JsonObject, type: string, at: string): StatusCause[] {
  const addresses = texts(endpoint, 'addresses');
  const list = `${at}.addresses`;
  const out: StatusCause[] = [];
  if (addresses.length === 0) out.push(causes.required(list, 'must contain at least 1 address'));
  else if (addresses.length > MAX_ADDRESSES) out.push(causes.tooMany(list, addresses.length, MAX_ADDRESSES));
  out.push(...addresses.flatMap((address, i) => addressCauses(type, address, list, i)));
  out.push(...optionalText(endpoint, 'nodeName', at, dnsSubdomainErrors));
  out.push(...optionalText(endpoint, 'hostname', at, dnsLabelErrors));
  return has(endpoint, 'hints') ? [...out, ...hintErrors(part(endpoint, 'hints'), `${at}.hints`)] : out;
}

function endpointsErrors(slice: KubeObject): StatusCause[] {
  const endpoints = parts(slice, 'endpoints');
  if (endpoints.length > MAX_ENDPOINTS) return [causes.tooMany('endpoints', endpoints.length, MAX_ENDPOINTS)];
  return endpoints.flatMap((endpoint, i) => endpointErrors(endpoint, text(slice.addressType), `endpoints[${i}]`));
}

function portsErrors(slice: KubeObject): StatusCause[] {
  const ports = parts(slice, 'ports');
  if (ports.length > MAX_PORTS) return [causes.tooMany('ports', ports.length, MAX_PORTS)];
  const names = ports.map(({ name }) => text(name));
  const again = repeatedIndexes(names);
  return ports.flatMap((port, i) => {
    const at = `ports[${i}]`;
    const name = names[i]!;
    return [
      ...(name === '' ? [] : each(`${at}.name`, name, dnsLabelErrors(name))),
      ...(again.has(i) ? [causes.duplicate(`${at}.name`, name)] : []),
      ...oneOf(port.protocol, `${at}.protocol`, ['SCTP', 'TCP', 'UDP']),
      ...optionalText(port, 'appProtocol', at, qualifiedNameErrors),
    ];
  });
}

const headErrors = (slice: KubeObject): StatusCause[] => [
  ...requiredOneOf(slice.addressType, 'addressType', ['FQDN', 'IPv4', 'IPv6']),
  ...portsErrors(slice),
];

/** Endpoints that did not change are not checked again: older servers took others. */
function validateUpdate(slice: KubeObject, old: KubeObject): StatusCause[] {
  const same = deepEqual(slice.endpoints ?? null, old.endpoints ?? null);
  return [
    ...headErrors(slice),
    ...(same ? [] : endpointsErrors(slice)),
    ...unchanged(slice.addressType, old.addressType, 'addressType'),
  ];
}

/** Slices of the endpoints of services. */
export const endpointSliceValidators: readonly [string, Validator][] = [
  [
    'discovery.k8s.io/endpointslices',
    { create: (slice) => [...headErrors(slice), ...endpointsErrors(slice)], update: validateUpdate },
  ],
];
