import { utf8Length } from '../../../util/go-strings.ts';
import { isOn } from '../../api/features.ts';
import { deepEqual, type JsonObject, type JsonValue, type KubeObject } from '../../api/object.ts';
import { each, has, integer, part, parts, text, unchanged } from '../../meta/checks.ts';
import { dnsSubdomainErrors } from '../../meta/names.ts';
import { structure } from '../../meta/structures.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { nodeSelectorErrors } from '../shared/node-selector.ts';
import type { Validator } from '../shared/validator.ts';
import { driverNameErrors } from '../volumes/persistent-sources.ts';
import { capacityErrors } from './capacity.ts';
import {
  attributeNameErrors,
  bindingConditionErrors,
  deviceTaintErrors,
  dnsLabelCauses,
  listErrors,
  mapErrors,
  poolNameErrors,
} from './checks.ts';

/** ResourceSlices: the devices that a driver offers (pkg/apis/resource/validation). */

const MAX_DEVICES = 128;
/** Devices of a slice some of which have taints or consume counters. */
const MAX_SPECIAL_DEVICES = 64;
const MAX_ATTRIBUTES = 32;
const MAX_KEY = 96;
const MAX_VALUE = 64;
const MAX_TAINTS = 16;
const MAX_COUNTER_SETS = 8;
const MAX_COUNTERS = 32;
const MAX_CONSUMPTIONS = 2;
const MAX_LABEL = 63;
const IDENTIFIER = '(0|[1-9]\\d*|\\d*[a-zA-Z-][0-9a-zA-Z-]*)';
const NUMBER = '(0|[1-9]\\d*)';
const BUILD = '[0-9a-zA-Z-]+';
const versionPattern = new RegExp(
  `^${NUMBER}\\.${NUMBER}\\.${NUMBER}(-${IDENTIFIER}(\\.${IDENTIFIER})*)?(\\+${BUILD}(\\.${BUILD})*)?$`,
);
const KINDS = [
  ['bool', 'BoolValue'],
  ['int', 'IntValue'],
  ['string', 'StringValue'],
  ['version', 'VersionValue'],
] as const;

function attributeErrors(value: JsonValue, at: string): StatusCause[] {
  const attribute = part({ value }, 'value');
  const out: StatusCause[] = [];
  if (utf8Length(text(attribute.string)) > MAX_VALUE) out.push(causes.tooLong(`${at}.string`, MAX_VALUE));
  if (has(attribute, 'version')) {
    const version = text(attribute.version);
    const why = 'must be a string compatible with semver.org spec 2.0.0';
    if (!versionPattern.test(version)) out.push(causes.invalid(`${at}.version`, version, why));
    if (version.length > MAX_VALUE) out.push(causes.tooLong(`${at}.version`, MAX_VALUE));
  }
  const given = KINDS.filter(([key]) => has(attribute, key)).length;
  if (given === 1) return out;
  return [
    ...out,
    causes.invalid(
      at,
      given === 0 ? '' : structure('DeviceAttribute', attribute),
      'exactly one value must be specified',
    ),
  ];
}

const noErrors = (): StatusCause[] => [];

function countersErrors(owner: JsonObject, path: string): StatusCause[] {
  const at = `${path}.counters`;
  const counters = part(owner, 'counters');
  if (Object.keys(counters).length === 0) return [causes.required(at)];
  return mapErrors(counters, at, { key: dnsLabelCauses, value: noErrors, shown: MAX_LABEL, max: MAX_COUNTERS });
}

/** Causes in counters under a name, which stands at a key. */
const namedCounters =
  (key: 'counterSet' | 'name') =>
  (owner: JsonObject, at: string): StatusCause[] => {
    const name = text(owner[key]);
    return [
      ...(name === '' ? [causes.required(`${at}.${key}`)] : dnsLabelCauses(name, `${at}.${key}`)),
      ...countersErrors(owner, at),
    ];
  };

interface Choice {
  /** Fields that say on which nodes, in upstream's order. */
  chosen: string[];
  errors: StatusCause[];
}

/** Which nodes a slice or device is for. `empty`: what is said of an empty name. */
function choice(owner: JsonObject, path: string, flags: readonly string[], empty: string, single: boolean): Choice {
  const chosen: string[] = [];
  const errors: StatusCause[] = [];
  if (has(owner, 'nodeName')) {
    const name = text(owner.nodeName);
    const at = `${path}.nodeName`;
    if (name === '') errors.push(causes.invalid(at, name, empty));
    else {
      chosen.push('`nodeName`');
      errors.push(...each(at, name, dnsSubdomainErrors(name)));
    }
  }
  if (has(owner, 'nodeSelector')) {
    const selector = part(owner, 'nodeSelector');
    chosen.push('`nodeSelector`');
    errors.push(...nodeSelectorErrors(selector, `${path}.nodeSelector`));
    const terms = parts(selector, 'nodeSelectorTerms');
    if (single && terms.length !== 1) {
      const why = 'must have exactly one node selector term';
      errors.push(
        causes.invalid(
          `${path}.nodeSelector.nodeSelectorTerms`,
          selector.nodeSelectorTerms == null ? null : terms.map((term) => structure('NodeSelectorTerm', term)),
          why,
        ),
      );
    }
  }
  for (const flag of flags) {
    if (!has(owner, flag)) continue;
    if (owner[flag] === true) chosen.push(`\`${flag}\``);
    else errors.push(causes.invalid(`${path}.${flag}`, false, 'must be either unset or set to true'));
  }
  return { chosen, errors };
}

function sliceNodeErrors(spec: JsonObject): StatusCause[] {
  const empty = 'must be either unset or set to a non-empty string';
  const { chosen, errors } = choice(spec, 'spec', ['allNodes', 'perDeviceNodeSelection'], empty, true);
  const why = 'exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required';
  if (chosen.length === 0) return [...errors, causes.required('spec', why)];
  if (chosen.length === 1) return errors;
  return [...errors, causes.invalid('spec', `{${chosen.join(', ')}}`, `${why}, but multiple fields are set`)];
}

function deviceNodeErrors(device: JsonObject, at: string, perDevice: boolean): StatusCause[] {
  if (!perDevice) {
    if (!['nodeName', 'nodeSelector', 'allNodes'].some((key) => has(device, key))) return [];
    const why =
      '`nodeName`, `nodeSelector` and `allNodes` can only be set if `perDeviceNodeSelection` is set to true in the ResourceSlice spec';
    return [causes.invalid(at, null, why)];
  }
  const { chosen, errors } = choice(device, at, ['allNodes'], 'must not be empty', false);
  const why =
    'exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required when `perDeviceNodeSelection` is set to true in the ResourceSlice spec';
  if (chosen.length === 0) return [...errors, causes.required(at, why)];
  return chosen.length === 1 ? errors : [...errors, causes.invalid(at, `{${chosen.join(', ')}}`, why)];
}

function deviceErrors(device: JsonObject, at: string, old: JsonObject | undefined, perDevice: boolean): StatusCause[] {
  const out = dnsLabelCauses(text(device.name), `${at}.name`);
  const [attributes, capacity] = [part(device, 'attributes'), part(device, 'capacity')];
  const count = Object.keys(attributes).length + Object.keys(capacity).length;
  if (count > MAX_ATTRIBUTES) {
    const why = `the total number of attributes and capacities must not exceed ${MAX_ATTRIBUTES}`;
    out.push(causes.invalid(at, count, why));
  }
  const multiple = device.allowMultipleAllocations === true;
  const kept = old !== undefined && deepEqual(old.taints ?? [], device.taints ?? []);
  const keepsCapacity =
    old !== undefined && isOn('DeviceValidationRatcheting') && deepEqual(old.capacity, device.capacity);
  return [
    ...out,
    ...mapErrors(attributes, `${at}.attributes`, { key: attributeNameErrors, value: attributeErrors, shown: MAX_KEY }),
    ...mapErrors(keepsCapacity ? {} : capacity, `${at}.capacity`, {
      key: attributeNameErrors,
      value: (value, here) => capacityErrors(part({ value }, 'value'), here, multiple),
      shown: MAX_KEY,
    }),
    ...(kept ? [] : listErrors(parts(device, 'taints'), `${at}.taints`, deviceTaintErrors, { max: MAX_TAINTS })),
    ...listErrors(parts(device, 'consumesCounters'), `${at}.consumesCounters`, namedCounters('counterSet'), {
      max: MAX_CONSUMPTIONS,
      key: ({ counterSet }) => text(counterSet),
    }),
    ...deviceNodeErrors(device, at, perDevice),
    ...bindingConditionErrors(device, at),
  ];
}

function poolErrors(spec: JsonObject): StatusCause[] {
  const pool = part(spec, 'pool');
  const out = poolNameErrors(text(pool.name), 'spec.pool.name');
  const [count, generation] = [integer(pool.resourceSliceCount), integer(pool.generation)];
  if (count <= 0) out.push(causes.invalid('spec.pool.resourceSliceCount', count, 'must be greater than zero'));
  if (generation < 0) {
    out.push(causes.invalid('spec.pool.generation', generation, 'must be greater than or equal to zero'));
  }
  return out;
}

const isSpecial = (device: JsonObject) => ['taints', 'consumesCounters'].some((key) => parts(device, key).length > 0);

function sliceErrors(object: KubeObject, old?: KubeObject): StatusCause[] {
  const [spec, before] = [part(object, 'spec'), part(old ?? {}, 'spec')];
  const [devices, devicesBefore] = [parts(spec, 'devices'), parts(before, 'devices')];
  const out = [...driverNameErrors(text(spec.driver), 'spec.driver'), ...poolErrors(spec)];
  if (old !== undefined) {
    out.push(
      ...unchanged(part(spec, 'pool').name, part(before, 'pool').name, 'spec.pool.name'),
      ...unchanged(spec.driver, before.driver, 'spec.driver'),
      ...unchanged(spec.nodeName, before.nodeName, 'spec.nodeName'),
    );
  }
  out.push(...sliceNodeErrors(spec));
  if (has(spec, 'sharedCounters') && has(spec, 'devices')) {
    out.push(causes.invalid('spec', '', 'only one of `sharedCounters` or `devices` is allowed'));
  }
  const perDevice = spec.perDeviceNodeSelection === true;
  const known = (device: JsonObject) => devicesBefore.find(({ name }) => name === device.name);
  const keyed = ({ name }: JsonObject) => text(name);
  return [
    ...out,
    ...listErrors(devices, 'spec.devices', (one, at) => deviceErrors(one, at, known(one), perDevice), {
      max: devices.some(isSpecial) ? MAX_SPECIAL_DEVICES : MAX_DEVICES,
      key: keyed,
    }),
    ...listErrors(parts(spec, 'sharedCounters'), 'spec.sharedCounters', namedCounters('name'), {
      max: MAX_COUNTER_SETS,
      key: keyed,
    }),
  ];
}

/** ResourceSlices. */
export const deviceSliceValidators: readonly [string, Validator][] = [
  ['resource.k8s.io/resourceslices', { create: sliceErrors, update: sliceErrors }],
];
