import type { Keyspace, Revision, Store } from '../protocol/keyspace.ts';
import { TokenBucket } from '../util/token-bucket.ts';

/** One request's access to a replicated keyspace. */
export interface KeyspaceView extends Store {
  /** Reads that do not wake the replicas and that no quorum confirms; see `passive.ts`. */
  readonly passive?: Store;
  /** The highest revision that this isolate has read or written. Absent if there are several shards. */
  readonly latestRevision?: (() => Revision) | undefined;
  /** Founds the main shard, as the first call would. */
  found?(): Promise<boolean>;
  /** Releases the key that a `turn` read locked, when the write goes through another request's view. */
  endTurn?(): void;
  /** Waits until the replicas of all shards have applied what is acknowledged. Returns how many did not confirm that. */
  awaitReplicas?(): Promise<number>;
}

/** Completes a layer over `store`. Layers wrap only records, so policy and outbox reads bypass them. */
export const layered = <T extends Keyspace>(layer: T, store: Store): T & Store =>
  Object.assign(layer, {
    policyRevision: () => store.policyRevision(),
    policyChanges: (after: Revision) => store.policyChanges(after),
    work: (limit: number, notOlderThan?: Revision) => store.work(limit, notOlderThan),
  });

export const passiveOf = (keyspace: KeyspaceView): Store => ('passive' in keyspace && keyspace.passive) || keyspace;

/** How old the state behind a response to an unauthenticated request can be. */
export const UNAUTHENTICATED_STALE_MS = 10_000;

/** Limits the billed reads that unauthenticated requests cause in an isolate. */
export const unauthenticatedBudget = (burst = 5): TokenBucket => new TokenBucket(burst, UNAUTHENTICATED_STALE_MS);
