import { isOn } from '../../api/features.ts';
import { deepCopy, deepEqual, isObject, type JsonObject, type JsonValue, type KubeObject } from '../../api/object.ts';
import { compareQuantities, unitsOf } from '../../api/quantity.ts';
import { copyFields, each, has, missing, oneOf, part, text, texts, unchanged } from '../../meta/checks.ts';
import { qualifiedNameErrors } from '../../meta/labels.ts';
import { dnsLabelErrors, dnsSubdomainErrors } from '../../meta/names.ts';
import { structure, structureDiff } from '../../meta/structures.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { labelSelectorErrors } from '../shared/label-selector.ts';
import { nodeSelectorErrors } from '../shared/node-selector.ts';
import { isNativeResource } from '../shared/resource-names.ts';
import type { Validator } from '../shared/validator.ts';
import { persistentSources, sourceErrors } from './persistent-sources.ts';

const ACCESS_MODES = ['ReadOnlyMany', 'ReadWriteMany', 'ReadWriteOnce', 'ReadWriteOncePod'];
const VOLUME_MODES = ['Block', 'Filesystem'];

function accessModeErrors(spec: JsonObject, at: string): StatusCause[] {
  const modes = texts(spec, 'accessModes');
  const here = `${at}.accessModes`;
  const out = modes.flatMap((mode) => oneOf(mode, here, ACCESS_MODES));
  const others = modes.some((mode) => mode !== 'ReadWriteOncePod' && ACCESS_MODES.includes(mode));
  if (!modes.includes('ReadWriteOncePod') || !others) return out;
  return [...out, causes.forbidden(here, 'may not use ReadWriteOncePod with other access modes')];
}

function capacityErrors(spec: JsonObject, at: string): StatusCause[] {
  const capacity = part(spec, 'capacity');
  const here = `${at}.capacity`;
  const keys = Object.keys(capacity);
  const out = keys.length === 0 ? [causes.required(here)] : [];
  if (keys.length !== 1 || keys[0] !== 'storage') {
    out.push(causes.notSupported(here, spec.capacity ?? null, ['storage']));
  }
  const amountErrors = (amount: string, place: string) => [
    ...wholeErrors(amount, place),
    ...positiveErrors(amount, place),
  ];
  return [...out, ...keys.flatMap((key) => amountErrors(text(capacity[key]), `${here}[${key}]`))];
}

const positiveErrors = (amount: string, at: string) =>
  compareQuantities(amount, '0') > 0 ? [] : [causes.invalid(at, amount, 'must be greater than zero')];

function affinityErrors(spec: JsonObject, at: string): StatusCause[] {
  if (!has(spec, 'nodeAffinity')) return [];
  const { required } = part(spec, 'nodeAffinity');
  const here = `${at}.nodeAffinity.required`;
  if (!isObject(required)) return [causes.required(here, 'must specify required node constraints')];
  return nodeSelectorErrors(required, here);
}

function classErrors(spec: JsonObject, key: string, at: string): StatusCause[] {
  const name = text(spec[key]);
  return name === '' ? [] : each(`${at}.${key}`, name, dnsSubdomainErrors(name));
}

const rootPath = (spec: JsonObject) => /^\/[/.]*$/.test(text(part(spec, 'hostPath').path));

function attributesClassErrors(spec: JsonObject, at: string): StatusCause[] {
  const key = 'volumeAttributesClassName';
  if (!has(spec, key)) return [];
  const out = classErrors(spec, key, at);
  if (text(spec[key]) === '') out.push(causes.required(`${at}.${key}`, 'an empty string is disallowed'));
  if (has(spec, 'csi')) return out;
  return [...out, causes.required(`${at}.csi`, `has to be specified when using ${key}`)];
}

function validateVolume(object: KubeObject): StatusCause[] {
  const spec = part(object, 'spec');
  const at = 'spec';
  const policy = text(spec.persistentVolumeReclaimPolicy);
  const out = texts(spec, 'accessModes').length === 0 ? [causes.required('spec.accessModes')] : [];
  out.push(...accessModeErrors(spec, at), ...capacityErrors(spec, at));
  if (policy !== '') out.push(...oneOf(policy, 'spec.persistentVolumeReclaimPolicy', ['Delete', 'Recycle', 'Retain']));
  out.push(...affinityErrors(spec, at), ...sourceErrors(spec, at, text(object.metadata.name)));
  if (policy === 'Recycle' && rootPath(spec)) {
    const why = "may not be 'recycle' for a hostPath mount of '/'";
    out.push(causes.forbidden('spec.persistentVolumeReclaimPolicy', why));
  }
  out.push(...classErrors(spec, 'storageClassName', at));
  if (has(spec, 'volumeMode')) out.push(...oneOf(spec.volumeMode, 'spec.volumeMode', VOLUME_MODES));
  return [...out, ...attributesClassErrors(spec, at)];
}

/** Causes in the spec of a volume that an attachment describes itself: it is one of CSI and nothing else. */
export function inlineVolumeErrors(spec: JsonObject, at: string): StatusCause[] {
  const context = 'in the context of inline volumes';
  const never = (key: string) => causes.forbidden(`${at}.${key}`, `may not be specified ${context}`);
  const out = has(spec, 'claimRef') ? [never('claimRef')] : [];
  if (Object.keys(part(spec, 'capacity')).length > 0) out.push(never('capacity'));
  if (!has(spec, 'csi')) out.push(causes.required(`${at}.csi`, `has to be specified ${context}`));
  if (texts(spec, 'accessModes').length === 0) out.push(causes.required(`${at}.accessModes`));
  out.push(...accessModeErrors(spec, at));
  const policy = text(spec.persistentVolumeReclaimPolicy);
  if (policy !== '' && policy !== 'Retain') {
    out.push(causes.forbidden(`${at}.persistentVolumeReclaimPolicy`, `may only be Retain ${context}`));
  }
  if (has(spec, 'nodeAffinity')) out.push(never('nodeAffinity'));
  out.push(...sourceErrors(spec, at, ''));
  if (text(spec.storageClassName) !== '') out.push(never('storageClassName'));
  if (has(spec, 'volumeMode') && spec.volumeMode !== 'Filesystem') {
    out.push(causes.forbidden(`${at}.volumeMode`, `may not specify volumeMode other than Filesystem ${context}`));
  }
  return out;
}

/** The sources of a volume; a secret for expansion may be added to one of CSI. */
function sourceOf(spec: JsonObject, old: JsonObject): JsonObject {
  const out: JsonObject = {};
  for (const key of persistentSources.keys()) if (has(spec, key)) out[key] = spec[key]!;
  if (!has(spec, 'csi') || !has(old, 'csi') || has(part(old, 'csi'), 'controllerExpandSecretRef')) return out;
  const { controllerExpandSecretRef: _, ...csi } = part(spec, 'csi');
  return { ...out, csi };
}

/** Labels of nodes that were once in beta; terms may go over to their present names. */
const PRESENT_NAMES: ReadonlyMap<string, string> = new Map([
  ['failure-domain.beta.kubernetes.io/zone', 'topology.kubernetes.io/zone'],
  ['failure-domain.beta.kubernetes.io/region', 'topology.kubernetes.io/region'],
  ['beta.kubernetes.io/os', 'kubernetes.io/os'],
  ['beta.kubernetes.io/arch', 'kubernetes.io/arch'],
  ['beta.kubernetes.io/instance-type', 'node.kubernetes.io/instance-type'],
]);

/** Equality of trees where a `key` of the older one may have got its present name. */
function sameButNames(value: JsonValue | undefined, old: JsonValue | undefined): boolean {
  if (Array.isArray(value) && Array.isArray(old)) {
    return value.length === old.length && value.every((item, i) => sameButNames(item, old[i]));
  }
  if (!isObject(value) || !isObject(old)) return deepEqual(value, old);
  const keys = [...new Set([...Object.keys(value), ...Object.keys(old)])];
  return keys.every(
    (key) =>
      sameButNames(value[key], old[key]) ||
      (key === 'key' && (PRESENT_NAMES.get(text(old[key])) ?? '') === text(value[key])),
  );
}

function affinityChangeErrors(spec: JsonObject, old: JsonObject): StatusCause[] {
  if (!has(old, 'nodeAffinity') || isOn('MutablePVNodeAffinity')) return [];
  if (sameButNames(spec.nodeAffinity, old.nodeAffinity)) return [];
  const why = 'field is immutable, except for updating from beta label to GA';
  return [causes.invalid('nodeAffinity', structure('VolumeNodeAffinity', spec.nodeAffinity), why)];
}

const MOUNT_OPTIONS = 'volume.beta.kubernetes.io/mount-options';
/** Kinds of volumes that the annotation of mount options is for. */
const MOUNTED = [
  ...['gcePersistentDisk', 'awsElasticBlockStore', 'glusterfs', 'nfs', 'rbd', 'quobyte', 'iscsi', 'cinder', 'cephfs'],
  ...['azureFile', 'vsphereVolume', 'azureDisk', 'photonPersistentDisk'],
];

function mountOptionErrors(object: KubeObject): StatusCause[] {
  const spec = part(object, 'spec');
  if (object.metadata.annotations?.[MOUNT_OPTIONS] === undefined || MOUNTED.some((key) => has(spec, key))) return [];
  const at = `metadata.annotations.${MOUNT_OPTIONS}`;
  return [causes.forbidden(at, 'may not specify mount options for this volume type')];
}

function validateVolumeChange(object: KubeObject, previous: KubeObject): StatusCause[] {
  const [spec, old] = [part(object, 'spec'), part(previous, 'spec')];
  const errors = validateVolume(object);
  const out = [...errors, ...mountOptionErrors(object), ...errors];
  const [source, before] = [sourceOf(spec, old), sourceOf(old, old)];
  if (!deepEqual(source, before)) {
    const why = 'spec.persistentvolumesource is immutable after creation';
    const difference = structureDiff('PersistentVolumeSource', before, source);
    out.push(causes.forbidden('spec.persistentvolumesource', `${why}\n${difference}`));
  }
  out.push(...unchanged(spec.volumeMode, old.volumeMode, 'volumeMode'), ...affinityChangeErrors(spec, old));
  if (!has(old, 'volumeAttributesClassName') || has(spec, 'volumeAttributesClassName')) return out;
  return [...out, causes.forbidden('spec.volumeAttributesClassName', 'update from non-nil value to nil is forbidden')];
}

/** `old` is the spec that is changed: once there was a group, its form is not looked at again. */
function dataSourceErrors(spec: JsonObject, path: string, key: string, old: JsonObject): StatusCause[] {
  if (!has(spec, key)) return [];
  const source = part(spec, key);
  const at = `${path}.${key}`;
  const [group, kind, namespace] = [text(source.apiGroup), text(source.kind), text(source.namespace)];
  const out = missing(source, at, ['name', 'kind']);
  const known = ['dataSource', 'dataSourceRef'].some((one) => has(part(old, one), 'apiGroup'));
  if (group !== '') out.push(...(known ? [] : each(`${at}.apiGroup`, group, dnsSubdomainErrors(group))));
  else if (kind !== 'PersistentVolumeClaim') {
    out.push(causes.invalid(at, kind, "must be 'PersistentVolumeClaim' when referencing the default apiGroup"));
  }
  return namespace === '' ? out : [...out, ...each(`${at}.namespace`, namespace, dnsLabelErrors(namespace))];
}

function dataSourcesErrors(spec: JsonObject, at: string, old: JsonObject): StatusCause[] {
  const out = ['dataSource', 'dataSourceRef'].flatMap((key) => dataSourceErrors(spec, at, key, old));
  if (!has(spec, 'dataSource') || !has(spec, 'dataSourceRef')) return out;
  const [source, ref] = [part(spec, 'dataSource'), part(spec, 'dataSourceRef')];
  if (text(ref.namespace) !== '') {
    return [...out, causes.invalid(at, {}, 'may not be specified when dataSourceRef.namespace is specified')];
  }
  const same = ['apiGroup', 'kind', 'name'].every((key) => deepEqual(source[key] ?? null, ref[key] ?? null));
  return same ? out : [...out, causes.invalid(at, {}, 'must match dataSourceRef')];
}

/** Causes in the spec of a claim at a path; `old` is the spec that is changed. */
export function claimSpecErrors(spec: JsonObject, at: string, old: JsonObject = {}): StatusCause[] {
  const out: StatusCause[] = [];
  if (texts(spec, 'accessModes').length === 0) {
    out.push(causes.required(`${at}.accessModes`, 'at least 1 access mode is required'));
  }
  out.push(...labelSelectorErrors(spec.selector, `${at}.selector`), ...accessModeErrors(spec, at));
  const { storage } = part(part(spec, 'resources'), 'requests');
  const here = `${at}.resources[storage]`;
  if (storage === undefined) out.push(causes.required(here));
  else out.push(...positiveErrors(text(storage), here));
  out.push(...classErrors(spec, 'storageClassName', at));
  if (has(spec, 'volumeMode')) out.push(...oneOf(spec.volumeMode, `${at}.volumeMode`, VOLUME_MODES));
  return [...out, ...dataSourcesErrors(spec, at, old), ...classErrors(spec, 'volumeAttributesClassName', at)];
}

const validateClaim = (claim: KubeObject) => claimSpecErrors(part(claim, 'spec'), 'spec');

const BETA_CLASS = 'volume.beta.kubernetes.io/storage-class';

/** The old and the new spec, alike in all that an update may change. */
function leveledClaims(object: KubeObject, previous: KubeObject): [old: JsonObject, spec: JsonObject] {
  const [spec, old] = [deepCopy(part(object, 'spec')), { ...part(previous, 'spec') }];
  if (text(old.volumeName) === '' && has(spec, 'volumeName')) old.volumeName = spec.volumeName!;
  const before = previous.metadata.annotations?.[BETA_CLASS];
  if (!has(old, 'storageClassName') && has(spec, 'storageClassName')) {
    if (before === undefined || before === spec.storageClassName) copyFields(old, spec, ['storageClassName']);
  }
  if (part(object, 'status').phase !== 'Bound') return [old, spec];
  copyFields(old, spec, ['volumeAttributesClassName']);
  const requests = part(part(spec, 'resources'), 'requests');
  const { storage } = part(part(old, 'resources'), 'requests');
  if (storage !== undefined && requests.storage !== undefined) requests.storage = storage;
  return [old, spec];
}

function shrinkErrors(spec: JsonObject, previous: KubeObject): StatusCause[] {
  const storageOf = (from: JsonObject) => text(part(part(from, 'resources'), 'requests').storage) || '0';
  const [now, before] = [storageOf(spec), storageOf(part(previous, 'spec'))];
  const real = text(part(part(previous, 'status'), 'capacity').storage) || '0';
  if (compareQuantities(now, before) >= 0 || compareQuantities(now, real) > 0) return [];
  return [causes.forbidden('spec.resources.requests.storage', 'field can not be less than status.capacity')];
}

const CLAIM_RULE =
  'spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims';

function attributesChangeErrors(spec: JsonObject, previous: KubeObject): StatusCause[] {
  const key = 'volumeAttributesClassName';
  const current = 'currentVolumeAttributesClassName';
  if (!has(part(previous, 'status'), current) || text(spec[key]) !== '') return [];
  if (deepEqual(spec[key] ?? null, part(previous, 'spec')[key] ?? null)) return [];
  const to = has(spec, key) ? 'empty string' : 'nil';
  return [causes.forbidden(`spec.${key}`, `update to ${to} is forbidden when status.${current} is not nil`)];
}

function validateClaimChange(object: KubeObject, previous: KubeObject): StatusCause[] {
  const [spec, old] = [part(object, 'spec'), part(previous, 'spec')];
  const out = claimSpecErrors(spec, 'spec', old);
  const [now, before] = [object, previous].map(({ metadata }) => metadata.annotations?.[BETA_CLASS] ?? '');
  const upgrades = before !== '' && now === '' && !has(old, 'storageClassName') && spec.storageClassName === before;
  if (!upgrades) out.push(...unchanged(now, before, `metadata.annotations[${BETA_CLASS}]`));
  const [fixed, changed] = leveledClaims(object, previous);
  if (!deepEqual(changed, fixed)) {
    const difference = structureDiff('PersistentVolumeClaimSpec', fixed, changed);
    out.push(causes.forbidden('spec', `${CLAIM_RULE}\n${difference}`));
  }
  return [
    ...out,
    ...shrinkErrors(spec, previous),
    ...unchanged(spec.volumeMode, old.volumeMode, 'volumeMode'),
    ...attributesChangeErrors(spec, previous),
  ];
}

const RESIZES = [
  ...['ControllerResizeInProgress', 'ControllerResizeInfeasible'],
  ...['NodeResizeInProgress', 'NodeResizeInfeasible', 'NodeResizePending'],
].sort();

const wholeErrors = (amount: string, at: string): StatusCause[] =>
  compareQuantities(amount, '0') < 0
    ? [causes.invalid(at, Number(unitsOf(amount, 0)), 'must be a valid resource quantity')]
    : [];

/** Causes in the name of a resource of a claim: of those that Kubernetes knows, it is storage. */
function claimResourceErrors(name: string, at: string): StatusCause[] {
  const errors = each(at, name, qualifiedNameErrors(name));
  if (errors.length > 0 || !isNativeResource(name) || name === 'storage') return errors;
  return [causes.notSupported(at, name, ['storage'])];
}

function validateClaimStatus(object: KubeObject): StatusCause[] {
  const status = part(object, 'status');
  const entries = (key: string) =>
    Object.entries(part(status, key)).map(([name, value]) => [name, text(value)] as const);
  const [statuses, allocated] = ['status.allocatedResourceStatuses', 'status.allocatedResources'];
  return [
    ...entries('capacity').flatMap(([name, amount]) => wholeErrors(amount, `status.capacity[${name}]`)),
    ...entries('allocatedResourceStatuses').flatMap(([name, state]) => [
      ...claimResourceErrors(name, statuses),
      ...(RESIZES.includes(state) ? [] : [causes.notSupported(statuses, name, RESIZES)]),
    ]),
    ...entries('allocatedResources').flatMap(([name, amount]) => {
      const errors = claimResourceErrors(name, allocated);
      return errors.length > 0 ? errors : wholeErrors(amount, `${allocated}[${name}]`);
    }),
  ];
}

/** Persistent volumes and the claims to them. */
export const volumeValidators: readonly [string, Validator][] = [
  [
    '/persistentvolumes',
    { create: (object) => [...validateVolume(object), ...mountOptionErrors(object)], update: validateVolumeChange },
  ],
  ['/persistentvolumeclaims', { create: validateClaim, update: validateClaimChange }],
  ['/persistentvolumeclaims/status', { update: validateClaimStatus }],
];
