/** Lets management work go on without a shard that can be given up. Every loop over a cluster's shards goes through here. */
import type { ShardSpec } from '../../../keyspace/shards.ts';
import { canGiveUp, isAbandoned } from '../../../keyspace/tombstone.ts';
import { logPlatformError } from '../../../protocol/platform-errors.ts';
import { type ClusterObject, lostReplicas } from '../../tenants/cluster-resource.ts';
import type { Tenant } from '../../tenants/tenant.ts';

export interface ShardOwner {
  tenant: Tenant;
  /** Names the abandoned replicas. Undefined for work that must not depend on `system`. */
  cluster?: ClusterObject | undefined;
}

export const lostIn = ({ cluster }: Pick<ShardOwner, 'cluster'>, { name }: Pick<ShardSpec, 'name'>): number[] =>
  cluster === undefined ? [] : lostReplicas(cluster, name);

/** Asks the shard, and `main` at the same time: if both fail, the fault is more likely on the way to them. */
export async function isGivenUp(owner: ShardOwner, spec: ShardSpec): Promise<boolean> {
  const keyspace = owner.tenant.withShards([spec]).keyspace();
  const [shard, main] = await Promise.allSettled([keyspace.outboxOf?.(spec.name)?.work(1), keyspace.policyRevision()]);
  if (shard.status === 'fulfilled' || main.status === 'rejected') return false;
  if (!canGiveUp(spec, shard.reason, lostIn(owner, spec))) return false;
  logPlatformError(`going on without shard ${spec.name} of cluster ${owner.tenant.ref.name}`, shard.reason);
  return true;
}

/** For the `catch` of work on one shard. A single failure is not enough to give the shard up. */
export const ifGivenUp =
  (owner: ShardOwner, spec: ShardSpec) =>
  async (error: unknown): Promise<undefined> => {
    if (!canGiveUp(spec, error, lostIn(owner, spec)) || !(await isGivenUp(owner, spec))) throw error;
  };

export async function givenUpAmong(owner: ShardOwner, specs: readonly ShardSpec[]): Promise<ShardSpec[]> {
  const verdicts = await Promise.all(specs.map((spec) => isGivenUp(owner, spec)));
  return specs.filter((_, index) => verdicts[index]);
}

/** A handle for changing the settings, which would otherwise wait for an abandoned shard to learn of the change. */
export async function withoutAbandoned(owner: ShardOwner, specs: readonly ShardSpec[]): Promise<Tenant> {
  const abandoned = specs.filter((spec) => isAbandoned(spec, lostIn(owner, spec)));
  const givenUp = await givenUpAmong(owner, abandoned);
  return givenUp.length === 0 ? owner.tenant : owner.tenant.withShards(specs.filter((spec) => !givenUp.includes(spec)));
}
