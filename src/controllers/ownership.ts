/** The garbage collector's reads: owners and dependents, reduced to the metadata that it decides by. */

import { namedAs } from '../apiserver/admission/lookup.ts';
import { keyOf } from '../apiserver/resources/keys.ts';
import { isEmpty, type Query, visitPage } from '../keyspace/shared/single-page.ts';
import type { OwnerReference } from '../machinery/api/object.ts';
import { decodeStored } from '../machinery/codec/stored.ts';
import type { Keyspace, StoredRecord } from '../protocol/storage/keyspace.ts';
import type { Location, Resources } from './runtime/locate.ts';
import { type Pause, pageByPage } from './runtime/task.ts';

export const FOREGROUND = 'foregroundDeletion';
/** The size of an owner is unknown until it is read. */
const OWNERS_PER_READ = 2;
/** Each search by name scans a whole collection. */
const NAMES_PER_SEARCH = 128;

export interface Summary extends Location {
  key: string;
  /** Stored size of the object. */
  bytes: number;
  uid: string;
  resourceVersion: string;
  deleting: boolean;
  finalizers: string[];
  owners: OwnerReference[];
}

export const deletesDependents = ({ deleting, finalizers }: Summary): boolean =>
  deleting && finalizers.includes(FOREGROUND);

export interface Dependent {
  object: Summary;
  /** References to owners that exist and do not wait for their dependents. */
  solid: OwnerReference[];
  /** Whether an owner waits in the foreground. */
  awaited: boolean;
}

/** An owner whose state is known without its kind, whose definition may be gone. */
export interface KnownOwner {
  uid: string;
  /** False where that is not known. */
  clusterScoped: boolean;
  /** Whether it waits in the foreground; otherwise it is deleted. */
  waits: boolean;
}

const dependentsOf = (uid: string): Query => ({ prefix: '/registry/', term: `owner:${uid}` });

export class Ownership {
  readonly #keyspace: Keyspace;
  readonly #resources: Resources;
  readonly #pause: Pause;

  constructor(keyspace: Keyspace, resources: Resources, pause: Pause) {
    this.#keyspace = keyspace;
    this.#resources = resources;
    this.#pause = pause;
  }

  /** Leaves out what does not exist. */
  async read(keys: string[]): Promise<Summary[]> {
    return this.#summaries((await this.#keyspace.get(keys, { type: 'linearizable' })).records);
  }

  async hasDependents(uid: string): Promise<boolean> {
    return !(await isEmpty(this.#keyspace, dependentsOf(uid)));
  }

  /** Visits the dependents of an owner page by page. */
  eachPage(uid: string, visit: (dependents: Summary[]) => Promise<void>): Promise<void> {
    return pageByPage(this.#pause, async (after) => {
      const { dependents, next } = await this.#page(uid, after);
      await visit(dependents);
      return next;
    });
  }

  /** Reads only up to the first dependent that passes the test. */
  async someDependent(uid: string, test: (dependent: Summary) => boolean): Promise<boolean> {
    let found = false;
    await pageByPage(this.#pause, async (after) => {
      const { dependents, next } = await this.#page(uid, after);
      found = dependents.some(test);
      return found ? undefined : next;
    });
    return found;
  }

  /**
   * Reads each owner once, linearizably. An owner of a kind that is not served counts as present, unless it is the known one.
   * Leaves out objects with an invalid reference.
   */
  async withOwners(objects: readonly Summary[], known?: KnownOwner): Promise<Dependent[]> {
    const checkable = objects.filter((object) => !object.owners.some((ref) => this.#isInvalid(object, ref)));
    const keys = [...new Set(checkable.flatMap((one) => this.ownerKeys(one)))];
    const owners = new Map<string | undefined, Summary>();
    while (keys.length > 0)
      for (const owner of await this.read(keys.splice(-OWNERS_PER_READ))) owners.set(owner.key, owner);
    return checkable.map((object) => {
      const dependent: Dependent = { object, solid: [], awaited: false };
      for (const ref of object.owners) {
        if (this.#resources.ofKind(ref.apiVersion, ref.kind) === undefined) {
          if (ref.uid !== known?.uid || (object.namespace === '' && !known.clusterScoped)) dependent.solid.push(ref);
          else dependent.awaited ||= known.waits;
          continue;
        }
        const owner = owners.get(this.#keyOf(object, ref));
        if (owner === undefined || owner.uid !== ref.uid) continue;
        if (deletesDependents(owner)) dependent.awaited = true;
        else dependent.solid.push(ref);
      }
      return dependent;
    });
  }

  ownerKeys(object: Pick<Summary, 'namespace' | 'owners'>): string[] {
    return object.owners.flatMap((ref) => this.#keyOf(object, ref) ?? []);
  }

  /** Of references that did not resolve, those that name an owner in another namespace than the dependent's. */
  async misplaced(object: Summary, refs: readonly OwnerReference[]): Promise<OwnerReference[]> {
    const found: OwnerReference[] = [];
    for (const [resource, own] of Map.groupBy(refs, (ref) => this.#resources.ofKind(ref.apiVersion, ref.kind))) {
      if (!resource?.namespaced) continue;
      const elsewhere = new Map<string, string>();
      const visit = (records: readonly StoredRecord[]): void => {
        for (const { uid, namespace, name } of this.#summaries(records))
          if (namespace !== object.namespace) elsewhere.set(uid, name);
      };
      const names = [...new Set(own.map(({ name }) => name))];
      while (names.length > 0) {
        const values = names.splice(-NAMES_PER_SEARCH);
        const selector = namedAs(values);
        await visitPage(this.#keyspace, { prefix: `${resource.storage!.prefix}/`, selector }, visit);
      }
      found.push(...own.filter(({ uid, name }) => elsewhere.get(uid) === name));
    }
    return found;
  }

  /** A cluster-scoped object cannot have a namespaced owner. */
  #isInvalid({ namespace }: Summary, ref: OwnerReference): boolean {
    return namespace === '' && this.#resources.ofKind(ref.apiVersion, ref.kind)?.namespaced === true;
  }

  /** Undefined for a kind or name that no object can have. */
  #keyOf({ namespace }: Pick<Summary, 'namespace'>, ref: OwnerReference): string | undefined {
    const resource = this.#resources.ofKind(ref.apiVersion, ref.kind);
    try {
      return resource && keyOf(resource, resource.namespaced ? namespace : '', ref.name);
    } catch {
      return undefined;
    }
  }

  async #page(uid: string, after: string): Promise<{ dependents: Summary[]; next: string | undefined }> {
    let dependents: Summary[] = [];
    const next = await visitPage(this.#keyspace, { ...dependentsOf(uid), after }, (records) => {
      dependents = this.#summaries(records);
    });
    return { dependents, next };
  }

  #summaries(records: readonly (StoredRecord | undefined)[]): Summary[] {
    return records.flatMap((record) => {
      const location = record && this.#resources.ofKey(record.key);
      if (record === undefined || location === undefined) return [];
      const { metadata } = decodeStored(record);
      const { uid = '', resourceVersion = '', finalizers = [], ownerReferences: owners = [] } = metadata;
      const deleting = metadata.deletionTimestamp !== undefined;
      const bytes = record.value.length;
      // Parsed strings may be slices of the whole text, which a copy does not keep alive.
      const copied = structuredClone({ uid, resourceVersion, finalizers, owners });
      return { ...location, ...copied, key: record.key, bytes, deleting };
    });
  }
}
