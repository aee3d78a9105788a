import { deepEqual, type JsonObject, type OwnerReference } from '../machinery/api/object.ts';
import {
  type Dependent,
  deletesDependents,
  FOREGROUND,
  type KnownOwner,
  Ownership,
  type Summary,
} from './ownership.ts';
import type { ControllerClient } from './runtime/client.ts';
import { pathOf, unlessMissing } from './runtime/connection.ts';
import { warn } from './runtime/events.ts';
import { Resources } from './runtime/locate.ts';
import type { Outcome } from './runtime/outcome.ts';
import { retryLater, writeAll } from './runtime/write.ts';

const ORPHAN = 'orphan';
/** Objects with dependents of their own take a page read each, so they are handled one at a time. */
const PARENTS_PER_STEP = 16;

/**
 * The garbage collector, one item of work at a time:
 * `owner-deleted:UID` looks after the dependents of an owner that is gone (`cluster-owner-deleted:UID` after the
 * cluster-scoped ones of a cluster-scoped custom resource), `check-owners:KEY` after an object whose
 * owners may not exist, `finalize:KEY` after an object that waits for its dependents to go or to be orphaned.
 * Deletes carry the uid and resourceVersion that were looked at, so a lost race deletes nothing.
 */
export async function collectGarbage(cluster: ControllerClient, item: string): Promise<Outcome> {
  const colon = item.indexOf(':');
  const collection = new Collection(cluster, await Resources.load(cluster.connection));
  return collection.run(item.slice(0, colon), item.slice(colon + 1));
}

/** The reads and writes of one run. */
class Collection {
  readonly #cluster: ControllerClient;
  readonly #ownership: Ownership;

  constructor(cluster: ControllerClient, resources: Resources) {
    this.#cluster = cluster;
    this.#ownership = new Ownership(cluster.connection.keyspace, resources, cluster.pause);
  }

  async run(what: string, subject: string): Promise<Outcome> {
    if (what === 'owner-deleted' || what === 'cluster-owner-deleted') {
      const clusterScoped = what === 'cluster-owner-deleted';
      const isConcerned = ({ namespace }: Summary): boolean => !clusterScoped || namespace === '';
      const known = { uid: subject, clusterScoped, waits: false };
      await this.#ownership.eachPage(subject, (page) => this.#collect(page.filter(isConcerned), known));
    }
    if (what === 'check-owner') await this.#checkOwner(subject);
    if (what === 'check-owners') await this.#checkOwners(subject);
    if (what !== 'finalize') return 'done';
    const [owner] = await this.#ownership.read([subject]);
    if (!owner?.deleting) return 'done';
    if (owner.finalizers.includes(ORPHAN)) return this.#orphan(owner);
    return deletesDependents(owner) ? this.#awaitDependents(owner) : 'done';
  }

  /** One read for all the dependents that a controller has just created, unless their owner is going. */
  async #checkOwner(subject: string): Promise<void> {
    const { namespace, ref } = JSON.parse(subject) as { namespace: string; ref: OwnerReference };
    const [owner] = await this.#ownership.read(this.#ownership.ownerKeys({ namespace, owners: [ref] }));
    if (owner?.uid === ref.uid && !deletesDependents(owner)) return;
    await this.#ownership.eachPage(ref.uid, (page) => this.#collect(page));
  }

  async #checkOwners(key: string): Promise<void> {
    const [object] = await this.#ownership.read([key]);
    if (object === undefined || object.deleting) return;
    const dependents = await this.#ownership.withOwners([object]);
    const solid = new Set(dependents[0]?.solid);
    const unresolved = object.owners.filter((ref) => !solid.has(ref));
    for (const ref of await this.#ownership.misplaced(object, unresolved)) await this.#warnMisplaced(object, ref);
    await this.#release(dependents);
  }

  #warnMisplaced({ resource, namespace, name, uid }: Summary, ref: OwnerReference): Promise<void> {
    const metadata = { name, uid, ...(namespace !== '' && { namespace }) };
    const owner = `[${ref.apiVersion}/${ref.kind}, namespace: ${namespace}, name: ${ref.name}, uid: ${ref.uid}]`;
    return warn(
      this.#cluster,
      { apiVersion: resource.groupVersion, kind: resource.kind, metadata },
      {
        component: 'garbage-collector-controller',
        reason: 'OwnerRefInvalidNamespace',
        message: `ownerRef ${owner} does not exist in namespace "${namespace}"`,
      },
    );
  }

  async #collect(objects: readonly Summary[], known?: KnownOwner): Promise<void> {
    await this.#release(
      await this.#ownership.withOwners(
        objects.filter(({ deleting }) => !deleting),
        known,
      ),
    );
  }

  /** Deletes the objects whose owners are all gone or waiting, and takes such owners off the references of the others. */
  async #release(dependents: Dependent[]): Promise<void> {
    const parents: Summary[] = [];
    const collectOne = async ({ object, solid, awaited }: Dependent): Promise<void> => {
      if (solid.length === object.owners.length) return;
      if (solid.length > 0) await this.#setOwners(object, solid);
      else if (awaited && (await this.#ownership.hasDependents(object.uid))) parents.push(object);
      else await this.#delete(object, propagationOf(object));
    };
    await writeAll(this.#cluster, dependents, collectOne, { sizeOf: ({ object }) => object.bytes });
    for (const [i, parent] of parents.entries()) {
      if (i > 0 && i % PARENTS_PER_STEP === 0) await this.#cluster.pause();
      await this.#deleteForeground(parent);
    }
  }

  /** The delete makes a `finalize` item for the object's own dependents. One that already waits may close a cycle. */
  async #deleteForeground(object: Summary): Promise<void> {
    if (!(await this.#ownership.someDependent(object.uid, deletesDependents)))
      return this.#delete(object, 'Foreground');
    const unblocked = object.owners.map((ref) => ({ ...ref, blockOwnerDeletion: false }));
    if (!(await this.#setOwners(object, unblocked))) return;
    const [latest] = await this.#ownership.read([object.key]);
    if (latest?.uid === object.uid && deepEqual(latest.owners, unblocked)) await this.#delete(latest, 'Foreground');
  }

  async #orphan(owner: Summary): Promise<Outcome> {
    const release = async (dependent: Summary): Promise<void> => {
      const others = dependent.owners.filter(({ uid }) => uid !== owner.uid);
      await this.#setOwners(dependent, others);
    };
    await this.#ownership.eachPage(owner.uid, (page) =>
      writeAll(this.#cluster, page, release, { sizeOf: ({ bytes }) => bytes }),
    );
    // A dependent that appeared behind the cursor would be deleted with the owner.
    if (await this.#ownership.someDependent(owner.uid, () => true)) return 'later';
    await this.#removeFinalizer(owner, ORPHAN);
    return 'done';
  }

  async #awaitDependents(owner: Summary): Promise<Outcome> {
    const blocks = ({ owners }: Summary): boolean =>
      owners.some((ref) => ref.uid === owner.uid && ref.blockOwnerDeletion === true);
    const known = { uid: owner.uid, clusterScoped: owner.namespace === '', waits: true };
    await this.#ownership.eachPage(owner.uid, (page) => this.#collect(page, known));
    if (await this.#ownership.someDependent(owner.uid, blocks)) return 'later';
    await this.#removeFinalizer(owner, FOREGROUND);
    return { unblocks: this.#ownership.ownerKeys(owner).map((key) => `finalize:${key}`) };
  }

  async #delete(
    { resource, namespace, name, uid, resourceVersion }: Summary,
    propagationPolicy: string,
  ): Promise<void> {
    const options = { preconditions: { uid, resourceVersion }, propagationPolicy };
    await this.#succeeds(this.#cluster.api.delete(pathOf(resource, namespace, name), options));
  }

  #setOwners(object: Summary, owners: OwnerReference[]): Promise<boolean> {
    return this.#patchMetadata(object, { ownerReferences: owners.length === 0 ? null : owners });
  }

  /** Removes a finalizer from the latest state, which others may be changing too. */
  async #removeFinalizer({ key, uid }: Summary, finalizer: string): Promise<void> {
    const [latest] = await this.#ownership.read([key]);
    if (latest?.uid !== uid) return;
    const finalizers = latest.finalizers.filter((f) => f !== finalizer);
    await this.#patchMetadata(latest, { finalizers: finalizers.length === 0 ? null : finalizers });
  }

  #patchMetadata({ resource, namespace, name, uid, resourceVersion }: Summary, change: JsonObject): Promise<boolean> {
    const patch = { metadata: { uid, resourceVersion, ...change } };
    return this.#succeeds(this.#cluster.api.mergePatch(pathOf(resource, namespace, name), patch));
  }

  #succeeds(write: Promise<void>): Promise<boolean> {
    return unlessMissing(write).then(() => true, retryLater(this.#cluster, 'garbage-collector'));
  }
}

function propagationOf({ finalizers }: Summary): string {
  if (finalizers.includes(ORPHAN)) return 'Orphan';
  return finalizers.includes(FOREGROUND) ? 'Foreground' : 'Background';
}
