import type { Revision } from '../protocol/storage/keyspace.ts';
import type { ConfirmationOptions } from './layers/policy-confirmation.ts';
import { type OpenShard, ShardedKeyspace } from './layers/sharded.ts';
import type { ShardedTenant } from './routing/tenant-routes.ts';
import { ShardDeletedError, ShardRetiredError } from './routing/tombstone.ts';
import { MAIN, Placement, type ShardSpec } from './shared/shards.ts';
import { intercept, type LatestRevision, partsOf, type Replicas, type ShardView } from './shared/view.ts';

type Combined = { parts: ShardView } & Pick<Replicas, 'outboxOf' | 'enforcePolicy'>;

/** Makes one view of a tenant's shards. A tenant that has only `main` gets no layer. */
export function combineShards(
  { shards, onRetired }: Pick<ShardedTenant, 'shards' | 'onRetired'>,
  open: OpenShard,
  options?: ConfirmationOptions,
): Combined {
  if (shards.length === 0) {
    const parts = open(MAIN).view;
    return { parts, outboxOf: (name) => (name === MAIN ? parts.outbox : undefined), enforcePolicy: async () => {} };
  }
  // Only `main` can say that the cluster is deleted.
  const explain = async (error: unknown): Promise<never> => {
    if (!(error instanceof ShardDeletedError)) throw error;
    await onRetired?.();
    throw new ShardRetiredError();
  };
  const openExplained: OpenShard = (name) => {
    const { view, floor } = open(name);
    return { floor, view: name === MAIN ? view : intercept(view, (call) => call().catch(explain)) };
  };
  const sharded = new ShardedKeyspace(shards, openExplained, options);
  return {
    parts: partsOf(sharded),
    outboxOf: (name) => sharded.outboxOf(name),
    enforcePolicy: (revision) => sharded.enforcePolicy(revision),
  };
}

export function latestInMain(shards: readonly ShardSpec[], seen: () => Revision): LatestRevision {
  const placement = new Placement(shards);
  return (paths) => (shards.length > 0 && paths?.some((path) => placement.below(path).at(-1)) ? undefined : seen());
}
