/** What callers get of a cluster's storage. Every part is required, so a wrapper that drops one does not compile. */

import type { Keyspace, Outbox, PolicyReader, Revision, Store } from '../../protocol/storage/keyspace.ts';
import { TokenBucket } from '../../util/token-bucket.ts';

/** The highest revision of `main` that this isolate has read or written. Undefined if a key or prefix leaves that shard. */
export type LatestRevision = (paths?: readonly string[]) => Revision | undefined;

/** The parts needed to load a policy. */
export interface PolicyView {
  /** The only part that layers wrap. */
  readonly records: Keyspace;
  readonly policy: PolicyReader;
}

/** One shard, or all shards of a cluster as one. */
export interface ShardView extends PolicyView {
  readonly outbox: Outbox;
}

/** Operations on a cluster's Raft groups rather than on its records. */
export interface Replicas {
  readonly latestRevision: LatestRevision;
  /** Undefined if there is no such shard. */
  readonly outboxOf: (shard: string) => Outbox | undefined;
  /** Creates the group of `main`, as the first call would. False if that is not possible yet. */
  readonly bootstrap: () => Promise<boolean>;
  /** Releases the key that a `lock` read locked, when the write goes through another request's view. */
  readonly unlock: () => void;
  /** Puts a committed policy revision in force in every shard, in case its request failed. */
  readonly enforcePolicy: (revision: Revision) => Promise<void>;
  /** Waits until the replicas have applied what is acknowledged. Returns how many did not confirm that. */
  readonly awaitApplied: () => Promise<number>;
}

/** One request's access to a cluster's storage. */
export interface KeyspaceView extends ShardView {
  /** Reads that do not wake the replicas and that no quorum confirms; see `routing/passive.ts`. */
  readonly passive: PolicyView;
  readonly replicas: Replicas;
}

export const partsOf = (store: Store): ShardView => ({ records: store, policy: store, outbox: store });

/** A layer: `overrides` serves the methods that it has, and `inner` all others. */
export const wrap = (inner: Keyspace, overrides: Partial<Keyspace>): Keyspace => ({
  get: overrides.get?.bind(overrides) ?? ((keys, consistency) => inner.get(keys, consistency)),
  list: overrides.list?.bind(overrides) ?? ((request) => inner.list(request)),
  propose: overrides.propose?.bind(overrides) ?? ((batch, policyRevision) => inner.propose(batch, policyRevision)),
  watch: overrides.watch?.bind(overrides) ?? ((request, signal) => inner.watch(request, signal)),
});

type Around = <T>(call: () => Promise<T>) => Promise<T>;

/** Passes every call through `around`. */
export const intercept = ({ records, policy, outbox }: ShardView, around: Around): ShardView => ({
  records: {
    get: (keys, consistency) => around(() => records.get(keys, consistency)),
    list: (request) => around(() => records.list(request)),
    propose: (batch, policyRevision) => around(() => records.propose(batch, policyRevision)),
    watch: (request, signal) => around(() => records.watch(request, signal)),
  },
  policy: {
    policyRevision: () => around(() => policy.policyRevision()),
    policyChanges: (after) => around(() => policy.policyChanges(after)),
  },
  outbox: { work: (...query) => around(() => outbox.work(...query)) },
});

/** How old the state behind a response to an unauthenticated request can be. */
export const UNAUTHENTICATED_STALE_MS = 10_000;

/** Limits the billed reads that unauthenticated requests cause in an isolate. */
export const unauthenticatedBudget = (burst = 5): TokenBucket => new TokenBucket(burst, UNAUTHENTICATED_STALE_MS);
