import type { Members } from '../../../src/protocol/groups/members.ts';
import type { ReplicaObject } from './replica-object.ts';
import { NEXT, PRESENT } from './versions.ts';

/** A search gives up after so many empty objects in a row (src/keyspace/routing/search.ts). */
const SEARCHED_IDS = 30;

/** The replicas of one shard. Like all Durable Objects they come to be when somebody first calls them by their names. */
export class Shard {
  readonly tenant: string;
  /** The first members. Clients are never told any others. */
  readonly founders: readonly number[];
  /** The voters after the operator's last change. */
  members: readonly ReplicaObject[];
  /** Whether the group has committed anything, so that its creation is on record. */
  founded = false;
  /** The `GUNWALE_PLACEMENT` binding of the isolates. */
  placement: string | undefined;
  /** Ids up to here are members, or never will be again. */
  #highestId: number;
  readonly #all = new Map<string, ReplicaObject>();
  readonly #make: (name: string, id: number) => ReplicaObject;

  /** `make` gives an object its empty disk. */
  constructor(tenant: string, founders: readonly number[], make: (name: string, id: number) => ReplicaObject) {
    this.tenant = tenant;
    this.founders = founders;
    this.#make = make;
    this.#highestId = Math.max(...founders);
    this.members = founders.map((id) => this.replica(id));
  }

  /** All that were ever called. */
  get all(): ReplicaObject[] {
    return [...this.#all.values()];
  }

  /** Those that are to become members. A search also calls objects that stay empty. */
  get newcomers(): ReplicaObject[] {
    return this.all.filter(({ id, disk, lost }) => id > this.#highestId && (lost || !disk.isEmpty));
  }

  get present(): ReplicaObject[] {
    return [...this.members, ...this.newcomers];
  }

  get removed(): ReplicaObject[] {
    return this.all.filter((object) => object.id <= this.#highestId && !this.members.includes(object));
  }

  /** Removed replicas that may lose their tombstones. */
  get forgettable(): ReplicaObject[] {
    return this.#highestId <= SEARCHED_IDS ? this.removed : [];
  }

  /** Whether anybody has run the next version of the code yet. */
  get knowsNext(): boolean {
    return this.all.some(({ knewNext }) => knewNext);
  }

  replica(id: number): ReplicaObject {
    return this.at(`${this.tenant}/main/${id}`);
  }

  at(name: string): ReplicaObject {
    let object = this.#all.get(name);
    if (object === undefined) {
      object = this.#make(name, Number(name.slice(name.lastIndexOf('/') + 1)));
      this.#all.set(name, object);
    }
    if (object.id > this.#highestId && object.disk.isEmpty && this.knowsNext) object.deploy(NEXT);
    return object;
  }

  /** Completes an upgrade that was begun: the group may have gone too far to give it up. */
  completeUpgrade(): void {
    if (!this.knowsNext) return;
    for (const object of this.all) if (object.format === PRESENT) object.deploy(NEXT);
  }

  /** A change of members has ended. */
  settle({ voters, highestId }: Members): void {
    this.members = voters.map((id) => this.replica(id));
    this.#highestId = highestId;
  }
}
