import { convertTo, storageVersion } from '../../machinery/api/conversion.ts';
import { podClaimOf } from '../../machinery/api/extended-resource-claims.ts';
import type { Features } from '../../machinery/api/features.ts';
import { at, atPath, condition, int } from '../../machinery/api/fields.ts';
import { deepEqual, type JsonObject, type JsonValue, type KubeObject } from '../../machinery/api/object.ts';
import { builtins, type Resource } from '../../machinery/api/resource.ts';
import { namesDecided } from '../../machinery/extensions/establish.ts';
import type { RecordMeta, ValueTag, WorkItem } from '../../protocol/storage/keyspace.ts';
import { flowSchemaTerms, flowSchemaWork } from '../flowcontrol/dangling.ts';
import {
  CLUSTER_NAME_LABEL,
  CLUSTER_UID_LABEL,
  isBuiltIn,
  LOST_REPLICAS_ANNOTATION,
  OWNER_LABEL,
} from '../tenants/cluster-resource.ts';
import { apiServiceTerms, apiServiceWork } from './api-service-work.ts';
import { BOOTSTRAP_TOKEN_SECRET, isTerminal } from './controlled.ts';
import { reportsResize } from './resize-reports.ts';
import { triggeredWork, triggerTerms } from './triggers.ts';

/** Seconds that an event lives after its last write. */
const EVENT_TTL = 3600;

type FieldsOf = (object: KubeObject) => Record<string, string>;

const text = (value: JsonValue | undefined): string =>
  value === undefined || value === null || typeof value === 'object' ? '' : String(value);

/** Selectable fields whose value is not simply the field at that path, by `group/resource`. */
const special: ReadonlyMap<string, FieldsOf> = new Map<string, FieldsOf>([
  [
    '/pods',
    (pod) => ({
      'spec.host': text(at(pod, 'spec', 'nodeName')),
      'spec.hostNetwork': text(at(pod, 'spec', 'hostNetwork') ?? false),
      'status.podIP': podIP(pod),
      'status.podIPs': '',
    }),
  ],
  ['/nodes', (node) => ({ 'spec.unschedulable': text(at(node, 'spec', 'unschedulable') ?? false) })],
  ['/events', (event) => ({ source: text(at(event, 'source', 'component')) || text(event.reportingComponent) })],
  ['batch/jobs', (job) => ({ 'status.successful': text(at(job, 'status', 'succeeded') ?? 0) })],
  // Recorded in every release, so that a selector finds the slices from before an upgrade.
  ['resource.k8s.io/resourceslices', (slice) => ({ 'spec.pool.name': text(at(slice, 'spec', 'pool', 'name')) })],
  ['/replicationcontrollers', (rc) => ({ 'status.replicas': text(at(rc, 'status', 'replicas') ?? 0) })],
]);

function podIP(pod: KubeObject): string {
  const ips = at(pod, 'status', 'podIPs');
  return Array.isArray(ips) ? text(at(ips[0], 'ip')) : '';
}

/** Another served row that reads the same records: its field selectors must find them too. */
interface Sibling {
  groupVersion: string;
  paths: readonly (readonly [string, readonly string[]])[];
}

interface Extractor {
  paths: readonly (readonly [string, readonly string[]])[];
  special: FieldsOf | undefined;
  siblings: readonly Sibling[];
}

export const META_FIELDS: ReadonlySet<string> = new Set(['metadata.name', 'metadata.namespace']);

/** The value at a dotted path, as field selectors compare it. */
export const fieldValue = (object: KubeObject, field: string): string => text(atPath(object, field.split('.')));

function pathsOf(resource: Resource): [string, readonly string[]][] {
  return resource.fields.filter((f) => !META_FIELDS.has(f)).map((f) => [f, f.split('.')]);
}

function buildExtractor(resource: Resource): Extractor {
  const version = storageVersion(resource);
  const rows = [...builtins.values()]
    .map((group) => group.get(resource.resource))
    .filter((row) => row?.storage !== undefined && row.storage.prefix === resource.storage?.prefix) as Resource[];
  const stored = rows.find((row) => row.groupVersion === version) ?? resource;
  const others = rows.filter((row) => row.groupVersion !== version && pathsOf(row).length > 0);
  return {
    paths: pathsOf(stored),
    special: special.get(`${stored.group}/${stored.resource}`),
    siblings: others.map((row) => ({ groupVersion: row.groupVersion, paths: pathsOf(row) })),
  };
}

/** Extractors of the built-in resources by storage prefix; made once, as the registry itself. */
const extractors: ReadonlyMap<string, Extractor> = new Map(
  [...builtins.values()].flatMap((rows) =>
    [...rows.values()].flatMap((row): [string, Extractor][] =>
      row.storage === undefined ? [] : [[row.storage.prefix, buildExtractor(row)]],
    ),
  ),
);

function put(fields: Record<string, string>, object: KubeObject, paths: Extractor['paths']): void {
  for (const [name, path] of paths) {
    const value = text(atPath(object, path));
    if (value !== '') fields[name] = value;
  }
}

function selectableFields(resource: Resource, stored: KubeObject): Record<string, string> {
  const { name = '', namespace = '' } = stored.metadata;
  const fields: Record<string, string> = { 'metadata.name': name };
  if (namespace !== '') fields['metadata.namespace'] = namespace;
  if (resource.custom !== undefined) {
    if (resource.fields.length > META_FIELDS.size)
      put(fields, convertTo(stored, resource.groupVersion), pathsOf(resource));
    return fields;
  }
  const extractor = extractors.get(resource.storage?.prefix ?? '');
  if (extractor === undefined) return fields;
  put(fields, stored, extractor.paths);
  for (const sibling of extractor.siblings) put(fields, convertTo(stored, sibling.groupVersion), sibling.paths);
  for (const [key, value] of Object.entries(extractor.special?.(stored) ?? {})) {
    if (value === '') delete fields[key];
    else fields[key] = value;
  }
  return fields;
}

const uidsOfOwners = (object: KubeObject): string[] => (object.metadata.ownerReferences ?? []).map((ref) => ref.uid);

const isQuota = ({ kind, apiVersion }: KubeObject): boolean => kind === 'ResourceQuota' && apiVersion === 'v1';

/** The term that tells that a namespace has quotas. */
const quotaTerm = ({ metadata }: KubeObject): string => `quota:${metadata.namespace ?? ''}`;

const isNamespace = ({ kind, apiVersion }: KubeObject): boolean => kind === 'Namespace' && apiVersion === 'v1';

/** As few as are looked up: each that differs from object to object costs a page of its own on every replica's disk. */
function terms(stored: KubeObject): string[] {
  const { uid } = stored.metadata;
  const out = uid !== undefined && isNamespace(stored) ? [`uid:${uid}`] : [];
  for (const owner of new Set(uidsOfOwners(stored))) out.push(`owner:${owner}`);
  const node = stored.kind === 'Pod' && stored.apiVersion === 'v1' ? text(at(stored, 'spec', 'nodeName')) : '';
  if (node !== '') out.push(`node:${node}`);
  if (isQuota(stored)) out.push(quotaTerm(stored));
  if (awaitsOthers(stored)) out.push(AWAITS_OTHERS);
  return [...out, ...apiServiceTerms(stored), ...flowSchemaTerms(stored), ...triggerTerms(stored)];
}

/** What replicas filter and index a record by, read off the object in its storage version. */
export function recordMeta(resource: Resource, stored: KubeObject, tag: ValueTag): RecordMeta {
  return {
    labels: (stored.metadata.labels as JsonObject | undefined as Record<string, string>) ?? {},
    fields: selectableFields(resource, stored),
    terms: terms(stored),
    tag,
  };
}

/** Seconds after which a record of this resource goes by itself, if it does; `eventTTL` for events. */
export function ttlOf(resource: Resource, eventTTL = EVENT_TTL): number | undefined {
  return resource.storage?.prefix === '/registry/events' ? eventTTL : undefined;
}

const DEPENDENTS_FINALIZERS: readonly string[] = ['foregroundDeletion', 'orphan'];

const AWAITS_OTHERS = 'awaits-others';
/** Does nothing itself. Like any work, it retries the deletions that wait for other objects. */
const RELEASED: WorkItem = { loop: 'garbage-collector', item: 'released:', ifTerm: AWAITS_OTHERS };

const awaitsOthers = ({ kind, metadata: { deletionTimestamp, finalizers = [] } }: KubeObject): boolean =>
  deletionTimestamp !== undefined &&
  (kind === 'Namespace' ||
    kind === 'CustomResourceDefinition' ||
    finalizers.some((name) => DEPENDENTS_FINALIZERS.includes(name)));

/** Whether an update may let the deletion of an owner, namespace or definition proceed. */
const releases = ({ metadata: now }: KubeObject, { metadata: before }: KubeObject): boolean =>
  (before.deletionTimestamp !== undefined && now.finalizers?.length !== before.finalizers?.length) ||
  (before.ownerReferences !== undefined && !deepEqual(now.ownerReferences, before.ownerReferences));

/** Whether a custom resource definition waits for its names to be accepted, or is ending. */
function needsSettling(object: KubeObject): boolean {
  if (object.kind !== 'CustomResourceDefinition' || object.apiVersion !== 'apiextensions.k8s.io/v1') return false;
  return !namesDecided(object) || object.metadata.deletionTimestamp !== undefined;
}

/** Whether the types in a policy's expressions have not been checked since its spec changed. */
function needsTypeCheck({ apiVersion, kind, metadata, status }: KubeObject): boolean {
  if (kind !== 'ValidatingAdmissionPolicy' || apiVersion !== 'admissionregistration.k8s.io/v1') return false;
  return int(metadata.generation) > int(at(status, 'observedGeneration'));
}

/** The parts of objects that the usage or scope of a quota depends on. */
const countedBy: Readonly<Record<string, (object: KubeObject) => unknown>> = {
  Pod: (pod) => [
    isTerminal(pod),
    pod.metadata.generation,
    pod.metadata.deletionTimestamp,
    at(pod, 'status', 'extendedResourceClaimStatus', 'resourceClaimName'),
    condition(at(pod, 'status', 'conditions'), 'PodResizePending')?.reason === 'Infeasible',
  ],
  Service: ({ spec }) => [at(spec, 'type'), at(spec, 'ports'), at(spec, 'allocateLoadBalancerNodePorts')],
  PersistentVolumeClaim: ({ metadata, spec, status }) => [
    metadata.annotations?.['volume.beta.kubernetes.io/storage-class'],
    ['resources', 'storageClassName', 'volumeAttributesClassName'].map((field) => at(spec, field)),
    at(status, 'allocatedResources'),
    at(status, 'currentVolumeAttributesClassName'),
    at(status, 'modifyVolumeStatus', 'targetVolumeAttributesClassName'),
  ],
  ResourceQuota: ({ spec }) => spec,
};

/** Whether quotas of the namespace have to be counted again: one is new, or something may count for less. */
function needsCount(object: KubeObject, old: KubeObject | undefined): boolean {
  if (object.kind === 'ResourceClaim' && object.apiVersion?.startsWith('resource.k8s.io/'))
    return JSON.stringify(podClaimOf(object)) !== JSON.stringify(old && podClaimOf(old));
  if (object.apiVersion !== 'v1') return false;
  if (old === undefined) return isQuota(object);
  if (object.kind === 'Pod' && reportsResize(object, old)) return true;
  const part = Object.hasOwn(countedBy, object.kind ?? '') ? countedBy[object.kind ?? ''] : undefined;
  return part !== undefined && JSON.stringify(part(object)) !== JSON.stringify(part(old));
}

const countAgain = (object: KubeObject): WorkItem => ({
  loop: 'resourcequota',
  item: object.metadata.namespace ?? '',
  ifTerm: quotaTerm(object),
});

/**
 * Work for the control loops that storing `object` makes, to be written in the same batch: owners to look for, dependents
 * to wait for or to orphan, a namespace to empty. `now` is given for writes through the API.
 */
export function workOfPut(
  key: string,
  object: KubeObject,
  old: KubeObject | undefined,
  now?: Date,
  features?: Features,
  writer?: string,
): WorkItem[] {
  const work = triggeredWork({ object, old, now, features, writer });
  const { metadata } = object;
  const known = new Set(old === undefined ? [] : uidsOfOwners(old));
  if (uidsOfOwners(object).some((uid) => !known.has(uid))) {
    work.push({ loop: 'garbage-collector', item: `check-owners:${key}` });
  }
  if (object.kind === 'ClusterRole') work.push({ loop: 'clusterrole-aggregation', item: '' });
  if (old !== undefined && releases(object, old)) work.push(RELEASED);
  if (needsCount(object, old)) work.push(countAgain(object));
  if (needsSettling(object)) work.push({ loop: 'customresourcedefinition', item: metadata.name ?? '' });
  if (needsTypeCheck(object)) work.push({ loop: 'validatingadmissionpolicy-status', item: metadata.name ?? '' });
  work.push(...apiServiceWork(object, old), ...credentialWork(object), ...flowSchemaWork(object, old));
  if (object.kind === 'Namespace' && object.apiVersion === 'v1' && old === undefined) {
    work.push({ loop: 'namespace', item: metadata.name ?? '' });
  }
  if (metadata.deletionTimestamp !== undefined) {
    const waits = (metadata.finalizers ?? []).some((name) => DEPENDENTS_FINALIZERS.includes(name));
    if (waits) work.push({ loop: 'garbage-collector', item: `finalize:${key}` });
    if (object.kind === 'Namespace' && object.apiVersion === 'v1') {
      work.push({ loop: 'namespace', item: metadata.name ?? '' });
    }
  }
  return work;
}

/** A deletion raises the generation too. The built-in clusters exist before their objects do. */
export function clusterWork(
  { metadata: { name = '', generation, labels, annotations } }: KubeObject,
  old: KubeObject | undefined,
): WorkItem[] {
  const transferred = labels?.[OWNER_LABEL] !== old?.metadata.labels?.[OWNER_LABEL];
  const abandoned = annotations?.[LOST_REPLICAS_ANNOTATION] !== old?.metadata.annotations?.[LOST_REPLICAS_ANNOTATION];
  const changed =
    old === undefined ? !isBuiltIn(name) : generation !== old.metadata.generation || transferred || abandoned;
  return changed ? [{ loop: 'cluster', item: name }] : [];
}

/** In `system`, a change of a Cluster's kubeconfig Secret has the controller repair it. */
export function kubeconfigSecretWork({ apiVersion, kind, metadata: { labels } }: KubeObject): WorkItem[] {
  const isKept = kind === 'Secret' && apiVersion === 'v1' && labels?.[CLUSTER_UID_LABEL] !== undefined;
  const name = labels?.[CLUSTER_NAME_LABEL];
  return isKept && name ? [{ loop: 'cluster', item: name }] : [];
}

/** Credentials that the control loops sign or remove when their time has come. */
function credentialWork({ kind, apiVersion, type, metadata }: KubeObject): WorkItem[] {
  const { namespace, name = '' } = metadata;
  if (kind === 'CertificateSigningRequest' && apiVersion === 'certificates.k8s.io/v1')
    return [{ loop: 'certificatesigningrequest', item: name }];
  const isToken = kind === 'Secret' && type === BOOTSTRAP_TOKEN_SECRET && namespace === 'kube-system';
  return isToken ? [{ loop: 'bootstraptoken', item: name }] : [];
}

/** Objects that the control loops put back into every namespace. */
const KEPT_IN_NAMESPACES: ReadonlySet<string> = new Set(['ServiceAccount default', 'ConfigMap kube-root-ca.crt']);

/** Work that the end of an object makes: its dependents have lost an owner. */
export function workOfDelete(object: KubeObject, now?: Date): WorkItem[] {
  const { uid, namespace = '', name = '' } = object.metadata;
  if (uid === undefined) return [];
  const work = triggeredWork({ object, gone: true, now });
  // The definition may be gone before the collector runs, and with it the knowledge that the owner was cluster-scoped.
  if (namespace === '' && !builtins.has(object.apiVersion ?? ''))
    work.push({ loop: 'garbage-collector', item: `cluster-owner-deleted:${uid}`, ifTerm: `owner:${uid}` });
  if (object.kind === 'ClusterRole') work.push({ loop: 'clusterrole-aggregation', item: '' });
  if (object.metadata.deletionTimestamp !== undefined || uidsOfOwners(object).length > 0) work.push(RELEASED);
  if (KEPT_IN_NAMESPACES.has(`${object.kind} ${name}`)) work.push({ loop: 'namespace', item: namespace });
  if (namespace !== '' && object.kind !== 'Event') work.push(countAgain(object));
  work.push(...apiServiceWork(object, undefined, true), ...flowSchemaWork(object, undefined, true));
  return [...work, { loop: 'garbage-collector', item: `owner-deleted:${uid}`, ifTerm: `owner:${uid}` }];
}
