/** Which objects a workload controls: it adopts orphans that its selector matches, and releases what no longer does. */

import { builtinRow } from '../../apiserver/admission/lookup.ts';
import { groupKindOf, inNamespace } from '../../apiserver/resources/change.ts';
import { controllerOf, isDeleting } from '../../apiserver/resources/controlled.ts';
import { OWNERS } from '../../apiserver/resources/workload-triggers/owners.ts';
import { parseLabelSubject } from '../../apiserver/resources/workload-triggers/types.ts';
import { at, mapOf } from '../../machinery/api/fields.ts';
import { matchesLabelSelector, requirementsOf } from '../../machinery/api/label-selector.ts';
import type { JsonObject, KubeObject, OwnerReference } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { stringifyJson } from '../../machinery/codec/json/json.ts';
import { controllerWork } from '../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../protocol/storage/keyspace.ts';
import { ApiError, conflictError } from '../runtime/api-error.ts';
import { type ControllerClient, core, type Filter, pathTo } from '../runtime/client.ts';
import { unlessMissing } from '../runtime/connection.ts';
import { keptState } from '../runtime/kept-state.ts';
import type { Difference } from '../runtime/view-snapshot.ts';
import { readKeys, readView, type View, ViewCursor, walked } from '../runtime/views.ts';

export const apps = (resource: string): Resource => builtinRow('apps/v1', resource);

/** Estimated heap of a key in a Map. */
const ENTRY_BYTES = 200;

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

/** One owner's claim during one run. */
export class Claimant<T> {
  readonly #selector: JsonObject;
  readonly owner: KubeObject;
  readonly rules: Claim<T>;
  /** What `summarize` and `accepts` may depend on. */
  readonly version: string;

  constructor(owner: KubeObject, rules: Claim<T>) {
    [this.owner, this.rules, this.#selector] = [owner, rules, selectorOf(owner)];
    this.version = stringifyJson({ ...mapOf(owner.spec), replicas: 0 });
  }

  /** Finds the objects that match the selector, whoever controls them. */
  get filter(): Filter {
    const selector = { labels: requirementsOf(this.#selector) ?? [], fields: [] };
    return { namespace: this.owner.metadata.namespace ?? '', selector };
  }

  get dependents(): View<Dependent<T>> {
    const { namespace = '', uid } = this.owner.metadata;
    return this.#view('dependents', { namespace, term: `owner:${uid}` }, (object) => {
      if (controllerOf(object)?.uid !== uid) return { isOrphan: this.#isOrphan(object) };
      return this.#matches(object) ? { summary: this.rules.summarize(object) } : { stray: referenceTo(object) };
    });
  }

  get orphans(): View<KubeObject> {
    const summarize = (object: KubeObject): KubeObject | undefined =>
      this.#isOrphan(object) ? referenceTo(object) : undefined;
    return this.#view(`orphans of ${this.owner.metadata.uid}`, this.filter, summarize);
  }

  #view<U>(name: string, filter: Filter, summarize: View<U>['summarize']): View<U> {
    return { name, resource: this.rules.resource, version: this.version, filter, summarize };
  }

  #matches(object: KubeObject): boolean {
    return matchesLabelSelector(this.#selector, object.metadata.labels ?? {}) && (this.rules.accepts?.(object) ?? true);
  }

  #isOrphan(object: KubeObject): boolean {
    return controllerOf(object) === undefined && !isDeleting(object) && this.#matches(object);
  }
}

const summaryOf = <T>(dependent: Dependent<T> | undefined): T | undefined =>
  dependent && 'summary' in dependent ? dependent.summary : undefined;

/** The objects of one owner, followed from run to run. It is valid for one uid and one {@link Claimant.version}. */
export class Dependents<T> {
  readonly #named = new ViewCursor<Dependent<T>>();
  readonly #matching = new ViewCursor<true>();
  /** By key, those that name the owner and are to be released or adopted. */
  readonly #unsettled = new Map<string, Dependent<T>>();
  /** The keys that match the selector and do not name the owner. */
  readonly #outsiders = new Set<string>();

  get bytes(): number {
    return ENTRY_BYTES * (4 + this.#unsettled.size + this.#outsiders.size);
  }

  /** As of the last {@link update}. */
  async controlled(cluster: ControllerClient): Promise<T[]> {
    const { summaries } = this.#named;
    return [...(await walked(cluster, summaries)).values()].flatMap((one) => ('summary' in one ? [one.summary] : []));
  }

  /** Returns how the controlled objects have changed. */
  async update(cluster: ControllerClient, claimant: Claimant<T>): Promise<Difference<T>[]> {
    const { owner, rules } = claimant;
    const named = await this.#named.advance(cluster, claimant.dependents);
    const matching = isDeleting(owner)
      ? []
      : await this.#matching.moveTo(cluster, await readKeys(cluster, rules.resource, claimant.filter));
    for (const { key } of [...named, ...matching]) {
      const dependent = this.#named.summaries.get(key);
      if (dependent && ('stray' in dependent || ('isOrphan' in dependent && dependent.isOrphan)))
        this.#unsettled.set(key, dependent);
      else this.#unsettled.delete(key);
      if (dependent === undefined && this.#matching.summaries.has(key)) this.#outsiders.add(key);
      else this.#outsiders.delete(key);
    }
    return named.map(({ key, before, after }) => ({ key, before: summaryOf(before), after: summaryOf(after) }));
  }

  /**
   * Adopts and releases, and returns what it has adopted. If a write fails, it makes the others and then throws, because
   * the result would be incomplete.
   */
  async settle(cluster: ControllerClient, claimant: Claimant<T>): Promise<T[]> {
    const { owner, rules } = claimant;
    if (isDeleting(owner)) return [];
    const errors: unknown[] = [];
    const collect = (error: unknown): undefined => {
      if (!(error instanceof ApiError) || error.kind === 'throttled') throw error;
      errors.push(error);
    };
    let hasOrphans = this.#outsiders.size > 0;
    for (const dependent of this.#unsettled.values())
      if ('stray' in dependent) await setOwner(cluster, owner, rules, dependent.stray, false).catch(collect);
      else hasOrphans = true;
    const adopted: T[] = [];
    for (const [key, orphan] of hasOrphans ? await readView(cluster, claimant.orphans) : []) {
      // Orphaned between the two reads, and so already counted.
      if (summaryOf(this.#named.summaries.get(key)) !== undefined) throw conflictError(`${key} has changed`);
      await requireLive(cluster, owner);
      const object = await setOwner(cluster, owner, rules, orphan, true).catch(collect);
      if (object !== undefined) adopted.push(structuredClone(rules.summarize(object)));
    }
    if (errors.length > 0) throw errors[0];
    return adopted;
  }
}

/** For a controller that passes over all its objects: those that the owner controls after {@link Dependents.settle}. */
export async function claim<T>(cluster: ControllerClient, owner: KubeObject, rules: Claim<T>): Promise<T[]> {
  const claimant = new Claimant(owner, rules);
  const dependents = await keptState(cluster, {
    id: `${rules.resource.resource} of ${owner.metadata.uid}`,
    version: claimant.version,
    create: () => new Dependents<T>(),
    update: async (state) => void (await state.update(cluster, claimant)),
  });
  return [...(await dependents.controlled(cluster)), ...(await dependents.settle(cluster, claimant))];
}

/** The orphan may be one that the owner's deletion has just released. Adopting it would get it deleted. */
async function requireLive(cluster: ControllerClient, { kind, metadata }: KubeObject): Promise<void> {
  cluster.requireConfirmedReads();
  const current = await cluster.get(ADOPTERS.find((row) => row.kind === kind)!, metadata.namespace!, metadata.name!);
  if (current === undefined || current.metadata.uid !== metadata.uid || isDeleting(current))
    throw conflictError(`${kind} ${metadata.name} is being deleted`);
}
