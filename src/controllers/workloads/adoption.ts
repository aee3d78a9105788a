/** Which objects a workload controls: it adopts orphans that its selector matches, and releases what no longer does. */
import { builtinRow } from '../../apiserver/admission/lookup.ts';
import { groupKindOf, inNamespace } from '../../apiserver/resources/change.ts';
import { isDeleting } from '../../apiserver/resources/controlled.ts';
import { OWNERS } from '../../apiserver/resources/workload-triggers/owners.ts';
import { controllerOf, parseLabelSubject } from '../../apiserver/resources/workload-triggers/types.ts';
import { at, mapOf } from '../../machinery/api/fields.ts';
import { matchesLabelSelector, requirementsOf } from '../../machinery/api/label-selector.ts';
import type { JsonObject, KubeObject, OwnerReference } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { stringifyJson } from '../../machinery/codec/json.ts';
import { controllerWork } from '../../protocol/controller-work.ts';
import type { WorkItem } from '../../protocol/keyspace.ts';
import { ApiError, conflictError } from '../runtime/api-error.ts';
import { type ControllerClient, core, pathTo } from '../runtime/client.ts';
import { unlessMissing } from '../runtime/connection.ts';
import { readKeys, readView } from '../runtime/views.ts';

export const apps = (resource: string): Resource => builtinRow('apps/v1', resource);

const ADOPTERS = [
  core('replicationcontrollers'),
  ...['replicasets', 'deployments', 'statefulsets', 'daemonsets'].map(apps),
  builtinRow('batch/v1', 'jobs'),
];

/** As a LabelSelector, also for a ReplicationController. */
export function selectorOf(workload: KubeObject): JsonObject {
  const selector = mapOf(at(workload, 'spec', 'selector'));
  return workload.kind === 'ReplicationController' ? { matchLabels: selector } : selector;
}

export const controllerReference = ({ apiVersion = '', kind = '', metadata }: KubeObject): OwnerReference => ({
  apiVersion,
  kind,
  name: metadata.name!,
  uid: metadata.uid!,
  controller: true,
  blockOwnerDeletion: true,
});

export async function wakeAdopters(cluster: ControllerClient, item: string): Promise<void> {
  const { namespace, labels } = parseLabelSubject(item);
  const summarize = (workload: KubeObject): { selector: JsonObject; work: WorkItem } => ({
    selector: selectorOf(workload),
    work: controllerWork(OWNERS.get(groupKindOf(workload))!.queue, inNamespace(workload)),
  });
  const adopters: WorkItem[] = [];
  for (const resource of ADOPTERS) {
    const view = await readView(cluster, { name: 'adopters', resource, filter: { namespace }, summarize });
    for (const { selector, work } of view.values()) if (matchesLabelSelector(selector, labels)) adopters.push(work);
  }
  await cluster.enqueue(adopters);
}

export interface Claim<T> {
  resource: Resource;
  /**
   * What to keep of each object, as for a view. Besides the object, it and `accepts` may depend only on the owner's name
   * and on its spec without `replicas`. An owner has one `summarize` for each resource.
   */
  summarize: (object: KubeObject) => T;
  /** A condition besides the selector. */
  accepts?: (object: KubeObject) => boolean;
  /** Added by the write that adopts, and removed by the one that releases. */
  finalizer?: string;
}

/** An object that names the owner: controlled by it, to be released, or without a controller. */
type Dependent<T> = { summary: T } | { stray: KubeObject } | { isOrphan: boolean };

/** What {@link setOwner} needs of an object. */
function referenceTo({ metadata }: KubeObject): KubeObject {
  const { name, namespace, uid, resourceVersion, ownerReferences, finalizers } = metadata;
  return { metadata: { name, namespace, uid, resourceVersion, ownerReferences, finalizers } } as KubeObject;
}

function setOwner<T>(
  cluster: ControllerClient,
  owner: KubeObject,
  { resource, finalizer }: Claim<T>,
  object: KubeObject,
  adopts: boolean,
): Promise<KubeObject | undefined> {
  const { uid, resourceVersion, ownerReferences: references = [], finalizers = [] } = object.metadata;
  const others = references.filter((reference) => reference.uid !== owner.metadata.uid);
  const ownerReferences = adopts ? [...others, controllerReference(owner)] : others;
  const rest = finalizers.filter((name) => name !== finalizer);
  const more = finalizer !== undefined && { finalizers: adopts ? [...rest, finalizer] : rest };
  return unlessMissing(
    cluster.api.patched(pathTo(resource, object), { metadata: { uid, resourceVersion, ownerReferences, ...more } }),
  );
}

/**
 * Adopts and releases, and returns the objects that the owner controls afterwards. If a write fails, it makes the
 * others and then throws, because the result would be incomplete.
 */
export async function claim<T>(cluster: ControllerClient, owner: KubeObject, rules: Claim<T>): Promise<T[]> {
  const { resource, summarize, accepts = () => true } = rules;
  const { namespace = '', uid } = owner.metadata;
  const selector = selectorOf(owner);
  const matches = (object: KubeObject): boolean =>
    matchesLabelSelector(selector, object.metadata.labels ?? {}) && accepts(object);
  const isOrphan = (object: KubeObject): boolean =>
    controllerOf(object) === undefined && !isDeleting(object) && matches(object);
  const view = { resource, version: stringifyJson({ ...mapOf(owner.spec), replicas: 0 }) };
  const dependents = await readView<Dependent<T>>(cluster, {
    ...view,
    name: 'dependents',
    filter: { namespace, term: `owner:${uid}` },
    summarize(object) {
      if (controllerOf(object)?.uid !== uid) return { isOrphan: isOrphan(object) };
      return matches(object) ? { summary: summarize(object) } : { stray: referenceTo(object) };
    },
  });
  const owned: T[] = [];
  const errors: unknown[] = [];
  const collect = (error: unknown): undefined => {
    if (!(error instanceof ApiError) || error.kind === 'throttled') throw error;
    errors.push(error);
  };
  let hasOrphans = false;
  for (const dependent of dependents.values()) {
    if ('summary' in dependent) owned.push(dependent.summary);
    else if ('isOrphan' in dependent) hasOrphans ||= dependent.isOrphan;
    else if (!isDeleting(owner)) await setOwner(cluster, owner, rules, dependent.stray, false).catch(collect);
  }
  if (isDeleting(owner)) return owned;
  const filter = { namespace, selector: { labels: requirementsOf(selector) ?? [], fields: [] } };
  hasOrphans ||= [...(await readKeys(cluster, resource, filter)).keys()].some((key) => !dependents.has(key));
  const summarizeOrphan = (object: KubeObject): KubeObject | undefined =>
    isOrphan(object) ? referenceTo(object) : undefined;
  const orphans = hasOrphans
    ? await readView(cluster, { ...view, name: `orphans of ${uid}`, filter, summarize: summarizeOrphan })
    : [];
  for (const [key, orphan] of orphans) {
    // Orphaned between the two reads, and so already counted.
    if ('summary' in (dependents.get(key) ?? {})) throw conflictError(`${key} has changed`);
    await requireLive(cluster, owner);
    const adopted = await setOwner(cluster, owner, rules, orphan, true).catch(collect);
    if (adopted !== undefined) owned.push(structuredClone(summarize(adopted)));
  }
  if (errors.length > 0) throw errors[0];
  return owned;
}

/** The orphan may be one that the owner's deletion has just released. Adopting it would get it deleted. */
async function requireLive(cluster: ControllerClient, { kind, metadata }: KubeObject): Promise<void> {
  cluster.requireConfirmedReads();
  const current = await cluster.get(ADOPTERS.find((row) => row.kind === kind)!, metadata.namespace!, metadata.name!);
  if (current === undefined || current.metadata.uid !== metadata.uid || isDeleting(current))
    throw conflictError(`${kind} ${metadata.name} is being deleted`);
}
