import type { Keyspace, Outbox, Revision, Store } from '../protocol/keyspace.ts';
import { TokenBucket } from '../util/token-bucket.ts';

/** The highest revision of `main` that this isolate has read or written. Undefined if a key or prefix leaves that shard. */
export type LatestRevision = (paths?: readonly string[]) => Revision | undefined;

/** One request's access to a replicated keyspace. */
export interface KeyspaceView extends Store {
  /** Reads that do not wake the replicas and that no quorum confirms; see `passive.ts`. */
  readonly passive?: Store;
  readonly latestRevision?: LatestRevision | undefined;
  /** The outbox of one shard. Absent if there is only `main`. */
  outboxOf?(shard: string): Outbox | undefined;
  /** Founds the main shard, as the first call would. */
  found?(): Promise<boolean>;
  /** Releases the key that a `turn` read locked, when the write goes through another request's view. */
  endTurn?(): void;
  /** Puts a committed policy revision in force in every shard, in case its request failed. Absent if there is only `main`. */
  enforcePolicy?(revision: Revision): Promise<void>;
  /** For `Tenant.awaitReplicas`. Absent where storage is not replicated. */
  awaitReplicas?(): Promise<number>;
}

/** Completes a layer over `store`. Layers wrap only records, so policy and outbox reads bypass them. */
export const layered = <T extends Keyspace>(layer: T, store: Store): T & Store =>
  Object.assign(layer, {
    policyRevision: () => store.policyRevision(),
    policyChanges: (after: Revision) => store.policyChanges(after),
    work: (...query: Parameters<Outbox['work']>) => store.work(...query),
  });

/** Passes every call to the store through `around`. */
export const intercepted = (around: <T>(call: (store: Store) => Promise<T>) => Promise<T>): Store => ({
  get: (keys, consistency) => around((store) => store.get(keys, consistency)),
  list: (request) => around((store) => store.list(request)),
  propose: (batch, policyRevision) => around((store) => store.propose(batch, policyRevision)),
  watch: (request, signal) => around((store) => store.watch(request, signal)),
  policyRevision: () => around((store) => store.policyRevision()),
  policyChanges: (after) => around((store) => store.policyChanges(after)),
  work: (...query) => around((store) => store.work(...query)),
});

export const passiveOf = (keyspace: KeyspaceView): Store => ('passive' in keyspace && keyspace.passive) || keyspace;

/** How old the state behind a response to an unauthenticated request can be. */
export const UNAUTHENTICATED_STALE_MS = 10_000;

/** Limits the billed reads that unauthenticated requests cause in an isolate. */
export const unauthenticatedBudget = (burst = 5): TokenBucket => new TokenBucket(burst, UNAUTHENTICATED_STALE_MS);
