import { isOn } from '../../api/features.ts';
import type { JsonObject, KubeObject } from '../../api/object.ts';
import { deepEqual } from '../../api/object.ts';
import { has, integer, oneOf, part, parts, requiredText, text, texts, unchanged } from '../../meta/checks.ts';
import { templateMetadataFaults } from '../../meta/metadata.ts';
import { dnsSubdomainErrors } from '../../meta/names.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { isExtendedResource } from '../shared/resource-names.ts';
import { type Validator, withFixed } from '../shared/validator.ts';
import { driverNameErrors } from '../volumes/persistent-sources.ts';
import {
  attributeNameErrors,
  deviceTolerationErrors,
  dnsLabelCauses,
  listErrors,
  rawObjectErrors,
  selectorErrors,
} from './checks.ts';

/** Claims of devices, their templates, and classes of devices (pkg/apis/resource/validation). */

const MAX_ITEMS = 32;
const MAX_ALTERNATIVES = 8;
const MAX_PARAMETERS = 10 * 1024;
const MODES = ['All', 'ExactCount'];
const NO_REQUEST =
  "must be the name of a request in the claim or the name of a request and a subrequest separated by '/'";

function allocationErrors(request: JsonObject, at: string): StatusCause[] {
  const [mode, count] = [text(request.allocationMode), integer(request.count)];
  switch (mode) {
    case 'All':
      if (count === 0) return [];
      return [causes.invalid(`${at}.count`, count, "must not be specified when allocationMode is 'All'")];
    case 'ExactCount':
      return count > 0 ? [] : [causes.invalid(`${at}.count`, count, 'must be greater than zero')];
    default:
      return oneOf(mode, `${at}.allocationMode`, MODES);
  }
}

function wishErrors(request: JsonObject, at: string): StatusCause[] {
  return [
    ...requiredText(request.deviceClassName, `${at}.deviceClassName`, dnsSubdomainErrors),
    ...selectorErrors(request, at),
    ...allocationErrors(request, at),
    ...parts(request, 'tolerations').flatMap((one, i) => deviceTolerationErrors(one, `${at}.tolerations[${i}]`)),
  ];
}

const namedWishErrors = (request: JsonObject, at: string): StatusCause[] => [
  ...dnsLabelCauses(text(request.name), `${at}.name`),
  ...wishErrors(request, at),
];

const nameOf = ({ name }: JsonObject) => text(name);

function requestErrors(request: JsonObject, at: string): StatusCause[] {
  const out = dnsLabelCauses(text(request.name), `${at}.name`);
  const alternatives = parts(request, 'firstAvailable');
  const [first, exactly] = [alternatives.length > 0, has(request, 'exactly')];
  const why = 'exactly one of `exactly` or `firstAvailable` is required';
  if (first && exactly) return [...out, causes.invalid(at, null, `${why}, but multiple fields are set`)];
  if (exactly) return [...out, ...wishErrors(part(request, 'exactly'), `${at}.exactly`)];
  if (!first) return [...out, causes.required(at, why)];
  const rules = { max: MAX_ALTERNATIVES, key: nameOf };
  return [...out, ...listErrors(alternatives, `${at}.firstAvailable`, namedWishErrors, rules)];
}

/** The requests of a claim, with the names of their alternatives. */
export type Requests = ReadonlyMap<string, readonly string[]>;

/** What a claim's requests are called. */
export const requestNames = (claimSpec: JsonObject): Requests =>
  new Map(
    parts(part(claimSpec, 'devices'), 'requests').map((one) => [
      text(one.name),
      parts(one, 'firstAvailable').map(nameOf),
    ]),
  );

/** Causes in the name of a request, or of an alternative in one, that something refers to. */
export function requestReferenceErrors(name: string, at: string, requests: Requests): StatusCause[] {
  const segments = name.split('/');
  if (segments.length > 2) return [causes.invalid(at, name, NO_REQUEST)];
  const [request = '', alternative] = segments;
  const known = requests.get(request);
  const found = known !== undefined && (alternative === undefined || known.includes(alternative));
  const out = segments.flatMap((segment) => dnsLabelCauses(segment, at));
  return found ? out : [...out, causes.invalid(at, name, NO_REQUEST)];
}

/** Causes in the list of requests that something is meant for. */
export const requestListErrors = (owner: JsonObject, path: string, requests: Requests): StatusCause[] =>
  listErrors(texts(owner, 'requests'), `${path}.requests`, (name, at) => requestReferenceErrors(name, at, requests), {
    max: MAX_ITEMS,
    key: (name) => name,
  });

function fullNameErrors(name: string, at: string): StatusCause[] {
  const out = attributeNameErrors(name, at);
  if (name.includes('/')) return out;
  return [...out, causes.invalid(at, name, 'a fully qualified name must be a domain and a name separated by a slash')];
}

function constraintErrors(constraint: JsonObject, at: string, requests: Requests): StatusCause[] {
  const out = requestListErrors(constraint, at, requests);
  for (const key of ['matchAttribute', 'distinctAttribute']) {
    if (has(constraint, key)) return [...out, ...fullNameErrors(text(constraint[key]), `${at}.${key}`)];
  }
  const why = 'exactly one of "matchAttribute" or "distinctAttribute" is required, but multiple fields are set';
  return [...out, causes.required(at, why)];
}

/** Causes in the configuration that a driver gets; what is stored may be longer than what is new. */
export function deviceConfigurationErrors(config: JsonObject, at: string, stored: boolean): StatusCause[] {
  if (!has(config, 'opaque')) return [causes.required(`${at}.opaque`)];
  const opaque = part(config, 'opaque');
  return [
    ...driverNameErrors(text(opaque.driver), `${at}.opaque.driver`),
    ...rawObjectErrors(opaque.parameters, `${at}.opaque.parameters`, MAX_PARAMETERS, stored),
  ];
}

function claimErrors(spec: JsonObject, path: string): StatusCause[] {
  const at = `${path}.devices`;
  const devices = part(spec, 'devices');
  const requests = requestNames(spec);
  return [
    ...listErrors(parts(devices, 'requests'), `${at}.requests`, requestErrors, { max: MAX_ITEMS, key: nameOf }),
    ...listErrors(
      parts(devices, 'constraints'),
      `${at}.constraints`,
      (one, here) => constraintErrors(one, here, requests),
      { max: MAX_ITEMS },
    ),
    ...listErrors(
      parts(devices, 'config'),
      `${at}.config`,
      (one, here) => [...requestListErrors(one, here, requests), ...deviceConfigurationErrors(one, here, false)],
      { max: MAX_ITEMS },
    ),
  ];
}

function templateErrors({ spec: own }: KubeObject): StatusCause[] {
  const spec = part({ own }, 'own');
  return [
    ...templateMetadataFaults(part(spec, 'metadata'), 'spec.metadata'),
    ...claimErrors(part(spec, 'spec'), 'spec.spec'),
  ];
}

const specStays = (type: string, object: KubeObject, old: KubeObject): StatusCause[] =>
  unchanged(object.spec, old.spec, 'spec', type);

/** Causes in a class; selectors and configuration that an update leaves alone count as stored. */
function classErrors(object: KubeObject, old?: KubeObject): StatusCause[] {
  const [spec, before] = [part(object, 'spec'), part(old ?? {}, 'spec')];
  const stored = old !== undefined && deepEqual(spec.config ?? null, before.config ?? null);
  const keepsSelectors = old !== undefined && deepEqual(spec.selectors, before.selectors);
  const out = [
    ...(keepsSelectors && isOn('DeviceValidationRatcheting') ? [] : selectorErrors(spec, 'spec')),
    ...listErrors(parts(spec, 'config'), 'spec.config', (config, at) => deviceConfigurationErrors(config, at, stored), {
      max: MAX_ITEMS,
    }),
  ];
  const name = spec.extendedResourceName;
  if (typeof name !== 'string' || isExtendedResource(name)) return out;
  return [...out, causes.invalid('spec.extendedResourceName', name, 'must be a valid extended resource name')];
}

/** ResourceClaims without their status, ResourceClaimTemplates and DeviceClasses. */
export const deviceClaimValidators: readonly [string, Validator][] = [
  [
    'resource.k8s.io/resourceclaims',
    {
      create: (object) => claimErrors(part(object, 'spec'), 'spec'),
      update: (object, old) => specStays('ResourceClaimSpec', object, old),
    },
  ],
  [
    'resource.k8s.io/resourceclaimtemplates',
    withFixed(templateErrors, (object, old) => specStays('ResourceClaimTemplateSpec', object, old)),
  ],
  ['resource.k8s.io/deviceclasses', { create: classErrors, update: classErrors }],
];
