/** Which objects a workload controls: it adopts orphans that its selector matches, and releases what no longer does. */
import { builtinRow } from '../../../src/admission/lookup.ts';
import { at, mapOf } from '../../../src/api/fields.ts';
import { matchesLabelSelector, requirementsOf } from '../../../src/api/label-selector.ts';
import type { JsonObject, KubeObject, OwnerReference } from '../../../src/api/object.ts';
import type { Resource } from '../../../src/api/resource.ts';
import { controllerWork } from '../../../src/protocol/controller-work.ts';
import { groupKindOf, inNamespace } from '../../../src/resources/change.ts';
import { isDeleting } from '../../../src/resources/controlled.ts';
import { OWNERS } from '../../../src/resources/workload-triggers/owners.ts';
import { controllerOf, parseLabelSubject } from '../../../src/resources/workload-triggers/types.ts';
import { type Cluster, core, pathTo } from '../cluster.ts';
import { ApiError, unlessMissing } from '../connection.ts';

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

export async function wakeAdopters(cluster: Cluster, item: string): Promise<void> {
  const { namespace, labels } = parseLabelSubject(item);
  for (const resource of ADOPTERS)
    await cluster.enqueueFor(resource, { namespace }, (workload) =>
      matchesLabelSelector(selectorOf(workload), labels)
        ? [controllerWork(OWNERS.get(groupKindOf(workload))!.queue, inNamespace(workload))]
        : [],
    );
}

export interface Claim<T> {
  resource: Resource;
  /** What to keep of each object. The whole objects of a large workload do not fit in memory. */
  summarize: (object: KubeObject) => T;
  /** A condition besides the selector. */
  accepts?: (object: KubeObject) => boolean;
  /** Added by the write that adopts, and removed by the one that releases. */
  finalizer?: string;
}

async function setOwners(
  cluster: Cluster,
  resource: Resource,
  object: KubeObject,
  ownerReferences: OwnerReference[],
  more: JsonObject,
): Promise<KubeObject | undefined> {
  const { uid, resourceVersion } = object.metadata;
  return unlessMissing(
    cluster.api.patched(pathTo(resource, object), { metadata: { uid, resourceVersion, ownerReferences, ...more } }),
  );
}

/** Adopts and releases, and returns the objects that the owner controls afterwards. Throws a conflict if one changed. */
export async function claim<T>(
  cluster: Cluster,
  owner: KubeObject,
  { resource, summarize, accepts = () => true, finalizer }: Claim<T>,
): Promise<T[]> {
  const { namespace = '', uid } = owner.metadata;
  const selector = selectorOf(owner);
  const matches = (object: KubeObject): boolean =>
    matchesLabelSelector(selector, object.metadata.labels ?? {}) && accepts(object);
  const others = (object: KubeObject): OwnerReference[] =>
    (object.metadata.ownerReferences ?? []).filter((reference) => reference.uid !== uid);
  const finalizersOf = ({ metadata }: KubeObject, adopted: boolean): JsonObject => {
    if (finalizer === undefined) return {};
    const rest = (metadata.finalizers ?? []).filter((name) => name !== finalizer);
    return { finalizers: adopted ? [...rest, finalizer] : rest };
  };
  const owned = new Map<string, T>();
  // Parsed strings may be slices of the whole text, which a copy does not keep alive.
  const keep = (object: KubeObject): unknown => owned.set(object.metadata.name!, structuredClone(summarize(object)));
  await cluster.each(resource, { namespace, term: `owner:${uid}` }, async (object) => {
    if (controllerOf(object)?.uid !== uid) return;
    if (matches(object)) keep(object);
    else if (!isDeleting(owner))
      await setOwners(cluster, resource, object, others(object), finalizersOf(object, false));
  });
  const labels = requirementsOf(selector) ?? [];
  const selected = isDeleting(owner)
    ? []
    : await cluster.names(resource, { namespace, selector: { labels, fields: [] } });
  if (selected.every((name) => owned.has(name))) return [...owned.values()];
  await cluster.each(resource, { namespace, selector: { labels, fields: [] } }, async (orphan) => {
    if (controllerOf(orphan) !== undefined || isDeleting(orphan) || !matches(orphan)) return;
    await requireLive(cluster, owner);
    const references = [...others(orphan), controllerReference(owner)];
    const adopted = await setOwners(cluster, resource, orphan, references, finalizersOf(orphan, true));
    if (adopted !== undefined) keep(adopted);
  });
  return [...owned.values()];
}

/** The orphan may be one that the owner's deletion has just released. Adopting it would get it deleted. */
async function requireLive(cluster: Cluster, { kind, metadata }: KubeObject): Promise<void> {
  const current = await cluster.get(ADOPTERS.find((row) => row.kind === kind)!, metadata.namespace!, metadata.name!);
  if (current === undefined || current.metadata.uid !== metadata.uid || isDeleting(current))
    throw new ApiError(409, 'Conflict', `${kind} ${metadata.name} is being deleted`);
}
