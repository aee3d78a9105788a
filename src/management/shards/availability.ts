/** Lets management work go on without a shard that can be given up. Every loop over a cluster's shards goes through here. */

import { type ClusterObject, lostReplicas } from '../../apiserver/tenants/cluster-resource.ts';
import type { Tenant } from '../../apiserver/tenants/tenant.ts';
import { canGiveUp, isAbandoned } from '../../keyspace/routing/tombstone.ts';
import type { ShardSpec } from '../../keyspace/shared/shards.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import { StorageLostError, UnavailableError } from '../../protocol/storage/keyspace.ts';

export interface ShardOwner {
  tenant: Tenant;
  /** Names the abandoned replicas. */
  cluster?: ClusterObject | undefined;
}

export const lostIn = ({ cluster }: Pick<ShardOwner, 'cluster'>, { name }: Pick<ShardSpec, 'name'>): number[] =>
  cluster === undefined ? [] : lostReplicas(cluster, name);

/** Undefined if the shard responds. If `main` fails at the same time, the fault is more likely on the way to them. */
async function faultOf({ tenant }: ShardOwner, spec: ShardSpec): Promise<unknown> {
  const { replicas, policy } = tenant.withShards([spec]).view();
  const [shard, main] = await Promise.allSettled([replicas.outboxOf(spec.name)?.work(1), policy.policyRevision()]);
  return shard.status === 'rejected' && main.status === 'fulfilled' ? shard.reason : undefined;
}

function givesUp(owner: ShardOwner, spec: ShardSpec, fault: unknown): boolean {
  if (!canGiveUp(spec, fault, lostIn(owner, spec))) return false;
  logPlatformError(`going on without shard ${spec.name} of cluster ${owner.tenant.ref.name}`, fault);
  return true;
}

/** For the `catch` of work on one shard. A single failure is not enough to give the shard up. */
export const ifGivenUp =
  (owner: ShardOwner, spec: ShardSpec) =>
  async (error: unknown): Promise<undefined> => {
    const fault = canGiveUp(spec, error, spec.replicas) ? await faultOf(owner, spec) : undefined;
    if (givesUp(owner, spec, fault)) return;
    // The message of lost storage has its own remedy.
    if (fault === undefined || error instanceof StorageLostError) throw error;
    const command = `gunwale replicas abandon ID --cluster ${owner.tenant.ref.name} --shard ${spec.name}`;
    throw new UnavailableError(
      `shard ${spec.name} does not respond (${(error as Error).message}): if it is damaged or gone for good, run "${command}" for each of its replicas`,
      { cause: error },
    );
  };

/** Each decision takes two timeouts, so it stands for the rest of its job. */
const givenUp = new WeakMap<ShardOwner, Set<string>>();

export const wasGivenUp = (job: ShardOwner, spec: ShardSpec | undefined): boolean =>
  spec !== undefined && givenUp.get(job)?.has(spec.name) === true;

/** Undefined if the shard is given up, now or earlier in the same job. Without a `spec`, the work is in `main`. */
export async function unlessGivenUp<T>(
  job: ShardOwner,
  spec: ShardSpec | undefined,
  work: () => Promise<T>,
): Promise<T | undefined> {
  if (spec === undefined) return work();
  if (givenUp.get(job)?.has(spec.name)) return undefined;
  return work().catch(async (error: unknown) => {
    await ifGivenUp(job, spec)(error);
    givenUp.set(job, new Set(givenUp.get(job)).add(spec.name));
    return undefined;
  });
}

export async function givenUpAmong(owner: ShardOwner, specs: readonly ShardSpec[]): Promise<ShardSpec[]> {
  const verdicts = await Promise.all(specs.map(async (spec) => givesUp(owner, spec, await faultOf(owner, spec))));
  return specs.filter((_, index) => verdicts[index]);
}

/** A handle for changing the settings, which would otherwise wait for an abandoned shard to learn of the change. */
export async function withoutAbandoned(owner: ShardOwner, specs: readonly ShardSpec[]): Promise<Tenant> {
  const abandoned = specs.filter((spec) => isAbandoned(spec, lostIn(owner, spec)));
  const gone = await givenUpAmong(owner, abandoned);
  return gone.length === 0 ? owner.tenant : owner.tenant.withShards(specs.filter((spec) => !gone.includes(spec)));
}
