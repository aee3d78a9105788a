import { utf8Length } from '../../util/go-strings.ts';
import { isOn } from '../api/features.ts';
import { mapOf, text } from '../api/fields.ts';
import {
  deepEqual,
  isObject,
  type JsonObject,
  type JsonValue,
  type KubeObject,
  type ObjectMeta,
  type OwnerReference,
} from '../api/object.ts';
import type { Resource } from '../api/resource.ts';
import { limitingCauses } from '../status/cause-limit.ts';
import { causes, type StatusCause } from '../status/status.ts';
import { distinctCauses } from './distinct-causes.ts';
import { labelValueErrors, qualifiedNameErrors } from './labels.ts';
import { dnsLabelErrors, type NameRule, nameRule, pathSegment, trustBundleName } from './names.ts';

/** Most bytes that the keys and values of all annotations of an object may have together. */
const ANNOTATIONS_LIMIT = 262144;
const MANAGER_LIMIT = 128;
const SUBRESOURCE_LIMIT = 256;
const TRUST_BUNDLES = 'certificates.k8s.io/clustertrustbundles';
const IMMUTABLE = 'field is immutable';
const standardFinalizers: ReadonlySet<string> = new Set(['kubernetes', 'orphan', 'foregroundDeletion']);

/**
 * Which checks of the metadata a resource's own update validation repeats after the common ones: upstream lists a fault
 * once for each time it is found. `update`: the comparison with the old object; `create`: the checks of a new one.
 */
type Repeats = readonly ('update' | 'create')[];
const repeats: ReadonlyMap<string, Repeats> = new Map([
  ...[
    ...['apps/daemonsets', 'apps/deployments', 'apps/replicasets', 'apps/statefulsets', 'batch/cronjobs'],
    ...[
      'autoscaling/horizontalpodautoscalers',
      'events.k8s.io/events',
      'certificates.k8s.io/certificatesigningrequests',
    ],
    ...['networking.k8s.io/networkpolicies', 'networking.k8s.io/servicecidrs', 'resource.k8s.io/resourceslices'],
    ...['scheduling.k8s.io/priorityclasses', 'storage.k8s.io/csidrivers', '/podtemplates', '/replicationcontrollers'],
    ...['/resourcequotas', '/services', 'apiextensions.k8s.io/customresourcedefinitions', 'coordination.k8s.io/leases'],
  ].map((key): [string, Repeats] => [key, ['update']]),
  ...[
    ...['admissionregistration.k8s.io/mutatingadmissionpolicies', 'discovery.k8s.io/endpointslices', '/limitranges'],
    ...['admissionregistration.k8s.io/mutatingadmissionpolicybindings', 'flowcontrol.apiserver.k8s.io/flowschemas'],
    ...['admissionregistration.k8s.io/mutatingwebhookconfigurations', 'storage.k8s.io/volumeattachments'],
    ...['admissionregistration.k8s.io/validatingadmissionpolicies', 'storage.k8s.io/csinodes'],
    ...['admissionregistration.k8s.io/validatingadmissionpolicybindings'],
    ...['admissionregistration.k8s.io/validatingwebhookconfigurations'],
    ...['flowcontrol.apiserver.k8s.io/prioritylevelconfigurations'],
  ].map((key): [string, Repeats] => [key, ['create']]),
  ...[
    ...['rbac.authorization.k8s.io/roles', 'rbac.authorization.k8s.io/rolebindings', 'node.k8s.io/runtimeclasses'],
    ...['rbac.authorization.k8s.io/clusterroles', 'rbac.authorization.k8s.io/clusterrolebindings'],
    ...['storage.k8s.io/storageclasses', 'storage.k8s.io/csistoragecapacities', 'networking.k8s.io/ipaddresses'],
    'resource.k8s.io/resourceclaimtemplates',
  ].map((key): [string, Repeats] => [key, ['create', 'update']]),
  ['/persistentvolumes', ['create', 'create']],
  ['resource.k8s.io/resourceclaims', ['create', 'update']],
  ['resource.k8s.io/deviceclasses', ['create', 'update']],
  [TRUST_BUNDLES, ['create', 'update']],
  ['storagemigration.k8s.io/storageversionmigrations', ['create', 'update']],
  ['certificates.k8s.io/podcertificaterequests', ['update']],
  ['coordination.k8s.io/leasecandidates', ['update']],
  ['resource.k8s.io/devicetaintrules', ['update']],
  ['policy/poddisruptionbudgets', []],
  ['/events', []],
]);

const looseFinalizers: ReadonlySet<string> = new Set([
  ...['admissionregistration.k8s.io', 'apiextensions.k8s.io', 'apiregistration.k8s.io', 'coordination.k8s.io'],
  'node.k8s.io',
]);

const strings = (value: unknown): [string, string][] =>
  isObject(value) ? Object.entries(value).map(([k, v]): [string, string] => [k, String(v ?? '')]) : [];

/** Causes of bad label keys and values; `field` is where the map stands. */
export function validateLabels(labels: unknown, field: string): StatusCause[] {
  const out: StatusCause[] = [];
  for (const [key, value] of strings(labels)) {
    for (const why of qualifiedNameErrors(key)) out.push(causes.invalid(field, key, why));
    for (const why of labelValueErrors(value)) out.push(causes.invalid(field, value, why));
  }
  return out;
}

/** Causes of bad annotation keys, and of more text than annotations may have together; `field` is where the map stands. */
export function validateAnnotations(annotations: unknown, field: string): StatusCause[] {
  const out: StatusCause[] = [];
  let total = 0;
  for (const [key, value] of strings(annotations)) {
    for (const why of qualifiedNameErrors(key.toLowerCase())) out.push(causes.invalid(field, key, why));
    total += utf8Length(key) + utf8Length(value);
  }
  if (total > ANNOTATIONS_LIMIT) out.push(causes.tooLong(field, ANNOTATIONS_LIMIT));
  return out;
}

/** What no template can say about its objects, in the order and under the names in which upstream tells it. */
const NOT_IN_TEMPLATES: readonly (readonly [key: string, shown: string])[] = [
  ...['name', 'generateName', 'namespace', 'selfLink'].map((key) => [key, key] as const),
  ['uid', 'uID'],
  ...['resourceVersion', 'generation', 'creationTimestamp', 'deletionTimestamp'].map((key) => [key, key] as const),
  ...['deletionGracePeriodSeconds', 'ownerReferences', 'finalizers', 'managedFields'].map((key) => [key, key] as const),
];

/** Causes in the metadata of a template for claims: it has labels and annotations only. */
export function templateMetadataFaults(metadata: JsonObject, at: string): StatusCause[] {
  const others = NOT_IN_TEMPLATES.filter(([key]) => metadata[key] !== undefined && metadata[key] !== null);
  return [
    ...validateAnnotations(metadata.annotations, `${at}.annotations`),
    ...validateLabels(metadata.labels, `${at}.labels`),
    ...others.map(([, shown]) => causes.forbidden(`${at}.${shown}`, 'cannot be set')),
  ];
}

const NOT_EMPTY = 'must not be empty';

function ownerVersionFault(apiVersion: string, at: string): StatusCause {
  if (!isOn('RevisedMetadataErrors')) return causes.invalid(at, apiVersion, `version ${NOT_EMPTY}`);
  if (apiVersion === '') return causes.required(at, NOT_EMPTY);
  return causes.invalid(at, apiVersion, 'must be <group>/<version> or <version>');
}

function validateOwnerReference(ref: OwnerReference, field: string, index: number): StatusCause[] {
  const isRevised = isOn('RevisedMetadataErrors');
  const at = isRevised ? `${field}[${index}]` : field;
  const apiVersion = text(ref.apiVersion);
  // more than one slash is no group and version at all
  const version = apiVersion.split('/').length > 2 ? '' : apiVersion.slice(apiVersion.indexOf('/') + 1);
  const out = version === '' ? [ownerVersionFault(apiVersion, `${at}.apiVersion`)] : [];
  for (const key of ['kind', 'name', 'uid'] as const) {
    if (text(ref[key]) !== '') continue;
    out.push(isRevised ? causes.required(`${at}.${key}`, NOT_EMPTY) : causes.invalid(`${at}.${key}`, '', NOT_EMPTY));
  }
  if (!['v1', '/v1'].includes(apiVersion) || ref.kind !== 'Event') return out;
  return [...out, causes.invalid(at, ref, '/v1, Kind=Event is disallowed from being an owner')];
}

function validateOwnerReferences(meta: ObjectMeta, field: string): StatusCause[] {
  const out: StatusCause[] = [];
  let controller: string | undefined;
  for (const [index, ref] of (meta.ownerReferences ?? []).entries()) {
    out.push(...validateOwnerReference(ref, field, index));
    if (ref.controller !== true) continue;
    const current = `${text(ref.kind)}/${text(ref.name)}`;
    if (controller !== undefined) {
      const why = `Only one reference can have Controller set to true. Found "true" in references for ${controller} and ${current}`;
      out.push(causes.invalid(field, meta.ownerReferences, why));
    } else controller = current;
  }
  return out;
}

function validateFinalizers(meta: ObjectMeta, field: string): StatusCause[] {
  const finalizers = meta.finalizers ?? [];
  const out = finalizers.flatMap((name) => qualifiedNameErrors(name).map((why) => causes.invalid(field, name, why)));
  if (finalizers.includes('orphan') && finalizers.includes('foregroundDeletion')) {
    out.push(causes.invalid(field, finalizers, 'finalizer orphan and foregroundDeletion cannot be both set'));
  }
  return out;
}

const PLAIN_MANAGER = new RegExp(`^[ -~]{0,${MANAGER_LIMIT}}$`);

/** Whether a field manager's name is printable ASCII of no more than the allowed length, as nearly all are. */
export const isPlainManager = (manager: string): boolean => PLAIN_MANAGER.test(manager);

/** Causes of a bad name of a field manager. */
export function validateFieldManager(manager: string, field: string): StatusCause[] {
  const out: StatusCause[] = [];
  if (isPlainManager(manager)) return out;
  if (utf8Length(manager) > MANAGER_LIMIT) out.push(causes.tooLong(field, MANAGER_LIMIT));
  let position = 0;
  // Each error quotes the name, which a query can make long.
  for (const char of manager.slice(0, 2 * MANAGER_LIMIT)) {
    const code = char.codePointAt(0) ?? 0;
    const point = `U+${code.toString(16).toUpperCase().padStart(4, '0')}`;
    if (/[\p{C}\p{Z}]/u.test(char) && char !== ' ') {
      out.push(causes.invalid(field, manager, `invalid character ${point} (at position ${position})`));
    }
    position += utf8Length(char);
  }
  return out;
}

function operationFaults(operation: string, at: string): StatusCause[] {
  if (operation === 'Apply' || operation === 'Update') return [];
  if (!isOn('RevisedMetadataErrors')) return [causes.invalid(at, operation, 'must be `Apply` or `Update`')];
  return [operation === '' ? causes.required(at, NOT_EMPTY) : causes.notSupported(at, operation, ['Apply', 'Update'])];
}

function validateManagedFields(meta: ObjectMeta, field: string): StatusCause[] {
  return (meta.managedFields ?? []).flatMap((entry, i) => {
    const at = `${field}[${i}]`;
    const out = operationFaults(text(entry.operation), `${at}.operation`);
    if (text(entry.fieldsType) !== '' && entry.fieldsType !== 'FieldsV1') {
      out.push(causes.invalid(`${at}.fieldsType`, entry.fieldsType, 'must be `FieldsV1`'));
    }
    out.push(...validateFieldManager(text(entry.manager), `${at}.manager`));
    if (text(entry.subresource).length > SUBRESOURCE_LIMIT) {
      out.push(causes.tooLong(`${at}.subresource`, SUBRESOURCE_LIMIT));
    }
    return out;
  });
}

function validateNames(meta: ObjectMeta, rule: NameRule): StatusCause[] {
  const out: StatusCause[] = [];
  const base = meta.generateName ?? '';
  if (base !== '') for (const why of rule(base, true)) out.push(causes.invalid('metadata.generateName', base, why));
  const name = meta.name ?? '';
  if (name === '') out.push(causes.required('metadata.name', 'name or generateName is required'));
  else for (const why of rule(name, false)) out.push(causes.invalid('metadata.name', name, why));
  return out;
}

function validateNew(meta: ObjectMeta, namespaced: boolean, rule: NameRule): StatusCause[] {
  const out = validateNames(meta, rule);
  const namespace = meta.namespace ?? '';
  if (namespaced) {
    if (namespace === '') out.push(causes.required('metadata.namespace'));
    else for (const why of dnsLabelErrors(namespace)) out.push(causes.invalid('metadata.namespace', namespace, why));
  } else if (namespace !== '') out.push(causes.forbidden('metadata.namespace', 'not allowed on this type'));
  const generation = meta.generation ?? 0;
  if (generation < 0) out.push(causes.invalid('metadata.generation', generation, 'must be greater than or equal to 0'));
  out.push(
    ...validateLabels(meta.labels, 'metadata.labels'),
    ...validateAnnotations(meta.annotations, 'metadata.annotations'),
    ...validateOwnerReferences(meta, 'metadata.ownerReferences'),
    ...validateFinalizers(meta, 'metadata.finalizers'),
    ...validateManagedFields(meta, 'metadata.managedFields'),
  );
  return out;
}

const orNull = (value: JsonValue | undefined) => value ?? null;

function immutable(meta: ObjectMeta, old: ObjectMeta): StatusCause[] {
  const fields = ['name', 'namespace', 'uid', 'creationTimestamp', 'deletionTimestamp', 'deletionGracePeriodSeconds'];
  return fields
    .filter((key) => !deepEqual(orNull(meta[key]), orNull(old[key])))
    .map((key) => causes.invalid(`metadata.${key}`, orNull(meta[key]), IMMUTABLE));
}

function validateChange(meta: ObjectMeta, old: ObjectMeta): StatusCause[] {
  const out: StatusCause[] = [];
  if (typeof old.deletionTimestamp === 'string') {
    const known = new Set(old.finalizers ?? []);
    const fresh = [...new Set(meta.finalizers ?? [])].filter((name) => !known.has(name)).sort();
    if (fresh.length > 0) {
      const list = `[]string{${fresh.map((name) => JSON.stringify(name)).join(', ')}}`;
      const why = `no new finalizers can be added if the object is being deleted, found new finalizers ${list}`;
      out.push(causes.forbidden('metadata.finalizers', why));
    }
  }
  const version = meta.resourceVersion ?? '';
  if (version === '') out.push(causes.invalid('metadata.resourceVersion', version, 'must be specified for an update'));
  if ((meta.generation ?? 0) < (old.generation ?? 0)) {
    out.push(causes.invalid('metadata.generation', meta.generation ?? 0, 'must not be decremented'));
  }
  out.push(
    ...immutable(meta, old),
    ...validateLabels(meta.labels, 'metadata.labels'),
    ...validateAnnotations(meta.annotations, 'metadata.annotations'),
    ...validateOwnerReferences(meta, 'metadata.ownerReferences'),
    ...validateManagedFields(meta, 'metadata.managedFields'),
  );
  return out;
}

function validateFinalizerForms(resource: Resource, meta: ObjectMeta): StatusCause[] {
  if (resource.custom !== undefined || looseFinalizers.has(resource.group)) return [];
  const why = 'name is neither a standard finalizer name nor is it fully qualified';
  return (meta.finalizers ?? []).flatMap((name, i) =>
    name.includes('/') || standardFinalizers.has(name) ? [] : [causes.invalid(`metadata.finalizers[${i}]`, name, why)],
  );
}

const keyOf = (resource: Resource) => `${resource.group}/${resource.resource}`;

function repeatsOf(resource: Resource): Repeats {
  const key = keyOf(resource);
  if (key === 'batch/jobs') return isOn('JobUpdateValidatedOnce') ? ['update'] : ['create', 'update'];
  return repeats.get(key) ?? (resource.custom === undefined ? ['update', 'create'] : ['update']);
}

function validateAsNew(resource: Resource, { metadata: meta, spec }: KubeObject): StatusCause[] {
  const rule =
    keyOf(resource) === TRUST_BUNDLES
      ? trustBundleName(text(mapOf(spec).signerName))
      : nameRule(resource.group, resource.resource);
  return [...distinctCauses(validateNew(meta, resource.namespaced, rule)), ...validateFinalizerForms(resource, meta)];
}

/** Causes in the metadata of a new object, as the resource's own validation finds them; empty when it is valid. */
export function validateMetadata(resource: Resource, object: KubeObject): StatusCause[] {
  return repeatsOf(resource).length === 0 ? [] : limitingCauses(() => validateAsNew(resource, object));
}

/** The checks that every resource gets after its own have passed: names that no URL could hold, and the rest again. */
export function validateCommonMetadata(resource: Pick<Resource, 'namespaced'>, object: KubeObject): StatusCause[] {
  return validateNew(object.metadata, resource.namespaced, pathSegment);
}

/**
 * Causes in the metadata of a changed object: first the common checks, then those that the resource repeats. A fault
 * is listed as often as upstream finds it. `subresource`: endpoints of a part only compare with the old object.
 */
export function validateMetadataUpdate(
  resource: Resource,
  object: KubeObject,
  old: KubeObject,
  subresource = '',
): StatusCause[] {
  return limitingCauses(() => validateUpdated(resource, object, old, subresource));
}

function validateUpdated(resource: Resource, object: KubeObject, old: KubeObject, subresource: string): StatusCause[] {
  const { metadata: meta } = object;
  const out = [...validateNew(meta, resource.namespaced, pathSegment), ...validateChange(meta, old.metadata)];
  // The rule for a trust bundle's name depends on its spec.
  const sameNames = meta.generateName === old.metadata.generateName && resource.kind !== 'ClusterTrustBundle';
  if (out.length === 0 && subresource === '' && !meta.finalizers?.length && sameNames) return out;
  const own: Repeats = subresource === '' ? repeatsOf(resource) : ['update'];
  for (const check of own) {
    if (check === 'create') out.push(...validateAsNew(resource, object));
    else out.push(...distinctCauses(validateChange(meta, old.metadata)), ...validateFinalizerForms(resource, meta));
  }
  return out;
}
