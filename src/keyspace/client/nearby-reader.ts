import type { Consistency, GetResult, ListRequest, PolicyChanges, Revision } from '../../protocol/storage/keyspace.ts';
import type { GetRequest, ListResponse } from '../../protocol/wire/messages.ts';
import { OPERATIONS, type ReplicaOperation } from '../../protocol/wire/operations.ts';
import { nearbyFollower, readNearby } from '../routing/nearby.ts';
import type { Route } from '../routing/route.ts';

const MAX_LOCKS = 256;

/** Undefined, at once or later, if no nearby follower serves the read. */
type Served<Result> = Promise<Result | undefined> | undefined;

/** Decides which reads a nearby follower may serve. Any other read, and any that fails there, goes the usual way. */
export class NearbyReader {
  readonly #route: Route;
  readonly #now: () => number;
  readonly #passive: boolean;
  /**
   * The keys that this isolate has locked at the leader. A linearizable read releases the lock, so it must go there.
   */
  readonly #locks = new Set<string>();

  constructor(route: Route, now: () => number, passive: boolean) {
    this.#route = route;
    this.#now = now;
    this.#passive = passive;
  }

  get(request: GetRequest): Served<GetResult> {
    const { keys, consistency } = request;
    if (consistency.type === 'linearizable' && this.releaseLocks(keys)) return undefined;
    if (this.#passive && 'nearby' in consistency) return this.#ask(OPERATIONS.passiveGet, request);
    return this.#read(OPERATIONS.nearbyGet, request);
  }

  list(request: ListRequest): Served<ListResponse> {
    if (this.#passive && request.consistency.type === 'exact') return this.#ask(OPERATIONS.passiveList, request);
    return this.#read(OPERATIONS.nearbyList, request);
  }

  /** A passive read wants either the policy that a response has named, or the leader's. */
  async policyChanges(after: Revision): Promise<PolicyChanges | undefined> {
    const { policySeen } = this.#route.memory;
    if (this.#passive && after >= policySeen) return undefined;
    const changes = await this.#ask(this.#passive ? OPERATIONS.passivePolicy : OPERATIONS.nearbyPolicy, after);
    return changes && (!this.#passive || changes.revision >= policySeen) ? changes : undefined;
  }

  /** Call it before a `lock` read goes to the leader. */
  noteLock(key: string): void {
    if (this.#locks.size >= MAX_LOCKS) this.#locks.clear();
    if (this.#route.multiRegion) this.#locks.add(key);
  }

  /** Returns whether this isolate held the lock on one of the keys. */
  releaseLocks(keys: readonly string[]): boolean {
    return this.#locks.size > 0 && keys.filter((key) => this.#locks.delete(key)).length > 0;
  }

  #read<Request extends { consistency: Consistency }, Result>(
    operation: ReplicaOperation<Request, Result>,
    request: Request,
  ): Served<Result> {
    const { consistency } = request;
    if (this.#passive) return undefined;
    if (consistency.type === 'linearizable' || (consistency.type === 'notOlderThan' && consistency.nearby))
      return this.#ask(operation, request);
    if (consistency.type !== 'leader' && consistency.type !== 'lock') return undefined;
    if (!consistency.nearby && !consistency.cached) return undefined;
    return this.#ask(operation, {
      ...request,
      consistency: { type: 'notOlderThan', revision: this.#route.memory.seen },
    });
  }

  #ask<Request, Result>(operation: ReplicaOperation<Request, Result>, request: Request): Served<Result> {
    const follower = nearbyFollower(this.#route, this.#now());
    return follower === undefined ? undefined : readNearby(this.#route, follower, operation, request, this.#now);
  }
}
