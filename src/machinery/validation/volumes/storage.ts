import { isNumeric } from '../../../util/go-numbers.ts';
import { utf8Length } from '../../../util/go-strings.ts';
import { repeatedIndexes } from '../../../util/lists.ts';
import { isOn } from '../../api/features.ts';
import { deepEqual, inKeyOrder, type JsonObject, type JsonValue, type KubeObject } from '../../api/object.ts';
import { compareQuantities } from '../../api/quantity.ts';
import {
  duplicates,
  each,
  has,
  integer,
  nonNegative,
  oneOf,
  part,
  parts,
  text,
  texts,
  tokenLifetimeFaults,
  unchanged,
} from '../../meta/checks.ts';
import { qualifiedNameErrors } from '../../meta/labels.ts';
import { dnsSubdomainErrors } from '../../meta/names.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { labelSelectorErrors } from '../shared/label-selector.ts';
import { type Validator, withFixed } from '../shared/validator.ts';
import { driverNameErrors } from './persistent-sources.ts';
import { inlineVolumeErrors } from './volumes.ts';

const MAX_PARAMETERS = 512;
const MAX_PARAMETER_BYTES = 262144;
const MAX_MESSAGE = 1024;
const MAX_NODE_ID = 256;
const MAX_INT32 = 2147483647;
const utf8 = new TextEncoder();

const sizeOf = (map: JsonObject) =>
  Object.entries(map).reduce(
    (sum, [key, value]) => sum + utf8.encode(key).byteLength + utf8.encode(text(value)).byteLength,
    0,
  );

function provisionerErrors(name: string, at: string): StatusCause[] {
  if (name === '') return [causes.required(at)];
  return each(at, name.toLowerCase(), qualifiedNameErrors(name.toLowerCase()));
}

function parameterErrors(object: KubeObject, mayBeEmpty: boolean): StatusCause[] {
  const parameters = part(object, 'parameters');
  const keys = Object.keys(parameters);
  if (keys.length > MAX_PARAMETERS) return [causes.tooLong('parameters', MAX_PARAMETERS)];
  const out = keys.includes('') ? [causes.invalid('parameters', '', 'field can not be empty.')] : [];
  if (sizeOf(parameters) > MAX_PARAMETER_BYTES) out.push(causes.tooLong('parameters', MAX_PARAMETER_BYTES));
  if (keys.length > 0 || mayBeEmpty) return out;
  return [...out, causes.required('parameters', 'must contain at least one key/value pair')];
}

function termErrors(term: JsonObject, at: string): StatusCause[] {
  const seen = new Set<string>();
  return parts(term, 'matchLabelExpressions').flatMap((expression, i) => {
    const here = `${at}.matchLabelExpressions[${i}]`;
    const [key, values] = [text(expression.key), texts(expression, 'values')];
    const out = values.length === 0 ? [causes.required(`${here}.values`)] : [];
    out.push(...duplicates(values, (j) => `${here}.values[${j}]`));
    out.push(...each(`${here}.key`, key, qualifiedNameErrors(key)));
    if (seen.has(key)) out.push(causes.duplicate(`${here}.key`, key));
    seen.add(key);
    return out;
  });
}

/** A term without the order of its values, for comparison. */
const bagOf = (term: JsonObject): JsonObject =>
  Object.fromEntries(
    parts(term, 'matchLabelExpressions').map((one) => [text(one.key), [...new Set(texts(one, 'values'))].sort()]),
  );

function topologyErrors(object: KubeObject): StatusCause[] {
  const terms = parts(object, 'allowedTopologies');
  // Upstream compares each term with as many empty ones as there are terms, and with those before.
  const counts = new Map([['{}', terms.length]]);
  return terms.flatMap((term, i) => {
    const at = `allowedTopologies[${i}]`;
    const bag = JSON.stringify(inKeyOrder(bagOf(term)));
    const twins = counts.get(bag) ?? 0;
    counts.set(bag, twins + 1);
    return [
      ...termErrors(term, at),
      ...Array.from({ length: twins }, () => causes.duplicate(`${at}.matchLabelExpressions`, '')),
    ];
  });
}

function validateClass(object: KubeObject): StatusCause[] {
  const out = [...provisionerErrors(text(object.provisioner), 'provisioner'), ...parameterErrors(object, true)];
  if (text(object.reclaimPolicy) !== '') {
    out.push(...oneOf(object.reclaimPolicy, 'reclaimPolicy', ['Delete', 'Retain']));
  }
  const modes = ['Immediate', 'WaitForFirstConsumer'];
  if (has(object, 'volumeBindingMode')) out.push(...oneOf(object.volumeBindingMode, 'volumeBindingMode', modes));
  else out.push(causes.required('volumeBindingMode'));
  return [...out, ...topologyErrors(object)];
}

/** Fields of a class that decide how its volumes are made. */
const FIXED = ['parameters', 'provisioner', 'reclaimPolicy', 'volumeBindingMode'];

function attachmentSourceErrors(source: JsonObject): StatusCause[] {
  const at = 'spec.source';
  const why = 'must specify exactly one of inlineVolumeSpec and persistentVolumeName';
  const [inline, named] = [has(source, 'inlineVolumeSpec'), has(source, 'persistentVolumeName')];
  if (!inline && !named) return [causes.required(at, why)];
  if (inline && named) return [causes.forbidden(at, why)];
  if (inline) return inlineVolumeErrors(part(source, 'inlineVolumeSpec'), `${at}.inlineVolumeSpec`);
  if (text(source.persistentVolumeName) !== '') return [];
  return [causes.required(`${at}.persistentVolumeName`, 'must specify non empty persistentVolumeName')];
}

function volumeErrorCauses(status: JsonObject, key: string): StatusCause[] {
  const error = part(status, key);
  const code = error.errorCode;
  const out: StatusCause[] = [];
  const shownLimit = isOn('VolumeErrorLimitInError') ? MAX_MESSAGE : MAX_PARAMETER_BYTES;
  if (utf8Length(text(error.message)) > MAX_MESSAGE) out.push(causes.tooLong(`status.${key}.message`, shownLimit));
  if (typeof code !== 'number' || code >= 0) return out;
  return [...out, causes.invalid(`status.${key}.errorCode`, code, `must be between 0 and ${MAX_INT32}, inclusive`)];
}

function attachmentStatusErrors(object: KubeObject): StatusCause[] {
  const status = part(object, 'status');
  const tooBig = sizeOf(part(status, 'attachmentMetadata')) > MAX_PARAMETER_BYTES;
  return [
    ...(tooBig ? [causes.tooLong('status.attachmentMetadata', MAX_PARAMETER_BYTES)] : []),
    ...volumeErrorCauses(status, 'attachError'),
    ...volumeErrorCauses(status, 'detachError'),
  ];
}

function validateAttachment(object: KubeObject): StatusCause[] {
  const spec = part(object, 'spec');
  const source = part(spec, 'source');
  const [node, volume] = [text(spec.nodeName), source.persistentVolumeName];
  const out = [
    ...driverNameErrors(text(spec.attacher), 'spec.attacher'),
    ...attachmentSourceErrors(source),
    ...each('spec.nodeName', node, dnsSubdomainErrors(node)),
    ...attachmentStatusErrors(object),
  ];
  if (typeof volume !== 'string') return out;
  return [...out, ...each('spec.source.persistentVolumeName', volume, dnsSubdomainErrors(volume))];
}

function driverErrors(driver: JsonObject, at: string, isDuplicate: boolean): StatusCause[] {
  const id = text(driver.nodeID);
  const out = driverNameErrors(text(driver.name), `${at}.name`);
  if (id === '') out.push(causes.required(`${at}.nodeID`));
  if (id.length > MAX_NODE_ID) {
    out.push(causes.invalid(`${at}.nodeID`, id, `must be ${MAX_NODE_ID} characters or less`));
  }
  out.push(...nonNegative(part(driver, 'allocatable'), `${at}.allocatable`, ['count']));
  if (isDuplicate) out.push(causes.duplicate(`${at}.name`, text(driver.name)));
  const keys = texts(driver, 'topologyKeys');
  const again = repeatedIndexes(keys);
  return [
    ...out,
    ...keys.flatMap((key, i) => [
      ...(key === '' ? [causes.required(at)] : []),
      ...(again.has(i) ? [causes.duplicate(at, key)] : []),
      ...each(at, key, qualifiedNameErrors(key)),
    ]),
  ];
}

function validateNode(object: KubeObject): StatusCause[] {
  const drivers = parts(part(object, 'spec'), 'drivers');
  const repeated = repeatedIndexes(drivers.map(({ name }) => text(name)));
  return drivers.flatMap((driver, i) => driverErrors(driver, `spec.drivers[${i}]`, repeated.has(i)));
}

function validateNodeChange(object: KubeObject, old: KubeObject): StatusCause[] {
  const out = validateNode(object);
  const named = Map.groupBy(parts(part(object, 'spec'), 'drivers'), ({ name }) => text(name));
  const fixed = ({ allocatable: _, ...rest }: JsonObject): JsonObject =>
    texts(rest, 'topologyKeys').length > 0 ? rest : { ...rest, topologyKeys: null };
  for (const before of parts(part(old, 'spec'), 'drivers')) {
    for (const driver of named.get(text(before.name)) ?? [])
      out.push(...unchanged(fixed(driver), fixed(before), 'spec.drivers', 'CSINodeDriver'));
  }
  return out;
}

function tokenErrors(spec: JsonObject): StatusCause[] {
  const seen = new Set<string>();
  return parts(spec, 'tokenRequests').flatMap((request, i) => {
    const at = `spec.tokenRequests[${i}]`;
    const audience = text(request.audience);
    if (seen.has(audience)) return [causes.duplicate(`${at}.audience`, audience)];
    seen.add(audience);
    const { expirationSeconds: seconds } = request;
    return isNumeric(seconds) ? tokenLifetimeFaults(seconds, `${at}.expirationSeconds`) : [];
  });
}

const LIFECYCLES = ['Persistent', 'Ephemeral'];
const POLICIES = ['File', 'None', 'ReadWriteOnceWithFSType'];

function validateDriver(object: KubeObject): StatusCause[] {
  const spec = part(object, 'spec');
  const required = [
    ['attachRequired', 'attachedRequired'],
    ['podInfoOnMount', 'podInfoOnMount'],
    ['storageCapacity', 'storageCapacity'],
  ] as const;
  const out = required.filter(([key]) => !has(spec, key)).map(([, shown]) => causes.required(`spec.${shown}`));
  if (has(spec, 'fsGroupPolicy')) out.push(...oneOf(spec.fsGroupPolicy, 'spec.fsGroupPolicy', POLICIES));
  out.push(...tokenErrors(spec));
  out.push(
    ...texts(spec, 'volumeLifecycleModes').flatMap((mode) =>
      oneOf(mode, 'spec.volumeLifecycleModes', LIFECYCLES, false),
    ),
  );
  if (!has(spec, 'seLinuxMount')) out.push(causes.required('spec.seLinuxMount'));
  const { nodeAllocatableUpdatePeriodSeconds: period, serviceAccountTokenInSecrets: inSecrets } = spec;
  if (isNumeric(period) && period < 10) {
    const why = 'must be greater than or equal to 10 seconds';
    out.push(causes.invalid('spec.nodeAllocatableUpdatePeriodSeconds', integer(period), why));
  }
  if (typeof inSecrets !== 'boolean' || parts(spec, 'tokenRequests').length > 0) return out;
  const why = 'serviceAccountTokenInSecrets is set but no tokenRequests are specified';
  return [...out, causes.invalid('spec.serviceAccountTokenInSecrets', inSecrets, why)];
}

function validateCapacity(object: KubeObject): StatusCause[] {
  const name = text(object.storageClassName);
  const out = [
    ...labelSelectorErrors(object.nodeTopology, 'nodeTopology'),
    ...each('storageClassName', name, dnsSubdomainErrors(name)),
  ];
  const { capacity } = object;
  if (typeof capacity !== 'string' || compareQuantities(capacity, '0') >= 0) return out;
  return [...out, causes.invalid('capacity', capacity, 'must be greater than or equal to 0')];
}

function validateAttributes(object: KubeObject): StatusCause[] {
  return [...provisionerErrors(text(object.driverName), 'driverName'), ...parameterErrors(object, false)];
}

const fixedAttributes = (object: KubeObject, old: KubeObject) =>
  ['driverName', 'parameters']
    .filter((key) => !deepEqual(object[key] ?? null, old[key] ?? null))
    .map((key) => causes.forbidden(key, `updates to ${key} are forbidden.`));

const specOf = (object: KubeObject, key: string): JsonValue | undefined => part(object, 'spec')[key];

/** Storage classes, attachments, and what CSI drivers say of themselves. */
export const storageValidators: readonly [string, Validator][] = [
  [
    'storage.k8s.io/storageclasses',
    withFixed(validateClass, (object, old) => FIXED.flatMap((key) => unchanged(object[key], old[key], key))),
  ],
  [
    'storage.k8s.io/volumeattachments',
    withFixed(validateAttachment, (object, old) => unchanged(object.spec, old.spec, 'spec', 'VolumeAttachmentSpec')),
  ],
  ['storage.k8s.io/volumeattachments/status', { update: attachmentStatusErrors }],
  ['storage.k8s.io/csinodes', { create: validateNode, update: validateNodeChange }],
  [
    'storage.k8s.io/csidrivers',
    withFixed(validateDriver, (object, old) => [
      ...unchanged(specOf(object, 'attachRequired'), specOf(old, 'attachRequired'), 'spec.attachedRequired'),
      ...unchanged(
        specOf(object, 'volumeLifecycleModes'),
        specOf(old, 'volumeLifecycleModes'),
        'spec.volumeLifecycleModes',
      ),
    ]),
  ],
  [
    'storage.k8s.io/csistoragecapacities',
    withFixed(validateCapacity, (object, old) =>
      ['nodeTopology', 'storageClassName'].flatMap((key) => unchanged(object[key], old[key], key)),
    ),
  ],
  [
    'storage.k8s.io/volumeattributesclasses',
    {
      create: validateAttributes,
      update: (object, old) => [...fixedAttributes(object, old), ...validateAttributes(object)],
    },
  ],
];
