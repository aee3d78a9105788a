/**
 * Keeps each owner's clusters within their quota. Use is summed from the Cluster objects, so there is no counter to repair.
 * A write that adds to it commits with a reservation, on condition that no quota has changed.
 */

import { refusal } from '../../apiserver/admission/chain.ts';
import { isSuperuser } from '../../apiserver/authz/index.ts';
import type { Attributes, Charge, Plugin } from '../../apiserver/context/context.ts';
import {
  CLUSTERS_PREFIX,
  type ClusterObject,
  isBuiltIn,
  OWNER_LABEL,
  TENANCY_GROUP,
} from '../../apiserver/tenants/cluster-resource.ts';
import { type OwnerQuota, QUOTAS_PREFIX } from '../../apiserver/tenants/owner-quota.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import { atRevision } from '../../protocol/storage/at-revision.ts';
import type { Keyspace } from '../../protocol/storage/keyspace.ts';
import { sleep } from '../../util/delay.ts';
import { isRecreation } from '../backup/recreated.ts';
import { mayEscalate } from '../lifecycle/guards/privileges.ts';
import { annotatedOwner, OPERATOR } from '../lifecycle/objects.ts';
import { type Amounts, amountsOf, increase, limitOf, NOTHING, plus } from './amounts.ts';
import { countCreations, recordCreation } from './creations.ts';
import { ownedBy, QUOTAS_KEY } from './records.ts';
import { Reservation, type Reserved } from './reservation.ts';
import { bindingQuota, type Growth, growing, violations, violationsWithEscalate } from './violations.ts';

/** A write that fits only if earlier ones fail waits for them, and then takes them for cancelled. */
const WAITS_MS: readonly number[] = [20, 80, 200, 700, 1_000, 2_000];

interface Write {
  attributes: Attributes;
  keyspace: Keyspace;
  growth: Growth;
  now: Date;
}

function growthOf({ object, old, ctx: { user } }: Attributes): Growth {
  const cluster = object as unknown as ClusterObject;
  const id = cluster.metadata.labels![OWNER_LABEL]!;
  return {
    cluster,
    owner: { id, uid: annotatedOwner(cluster) === user.name ? user.uid : undefined },
    before: old?.metadata.labels?.[OWNER_LABEL] === id ? amountsOf(old as unknown as ClusterObject) : NOTHING,
    after: { ...amountsOf(cluster), creationsPerDay: old === undefined && !isSuperuser(user) ? 1 : 0 },
  };
}

/** What the owner's other clusters take, by uid. */
async function usedBeside({ keyspace, growth: { cluster, owner } }: Write): Promise<Map<string | undefined, Amounts>> {
  const used = new Map<string | undefined, Amounts>();
  for await (const other of ownedBy<ClusterObject>(keyspace, CLUSTERS_PREFIX, [owner.id])) {
    const { name, uid } = other.metadata;
    if (name !== cluster.metadata.name && !isBuiltIn(name)) used.set(uid, amountsOf(other));
  }
  return used;
}

async function quotasOf({ attributes, keyspace, growth: { cluster, owner } }: Write): Promise<OwnerQuota[]> {
  // The default is for tenants: it would stop the operator from creating a cluster without a TTL.
  const { user } = attributes.ctx;
  const isRestored = isRecreation(attributes);
  const isOperators = annotatedOwner(cluster) === (isRestored ? OPERATOR : user.name) && isSuperuser(user);
  const ids = isOperators ? [owner.id] : [owner.id, ''];
  const quotas = await Array.fromAsync(ownedBy<OwnerQuota>(keyspace, QUOTAS_PREFIX, ids));
  // A restored cluster has no choice of name, and `{uid}` matches only in the owner's own requests.
  return isRestored ? quotas.map((quota) => ({ ...quota, spec: { ...quota.spec, names: undefined } })) : quotas;
}

export async function hasMaxTTL(keyspace: Keyspace, ownerId: string): Promise<boolean> {
  const quota = bindingQuota(
    await Array.fromAsync(ownedBy<OwnerQuota>(keyspace, QUOTAS_PREFIX, [ownerId, ''])),
    'maxTTL',
  );
  return quota !== undefined && limitOf(quota.spec, 'maxTTL') !== Infinity;
}

/** Whether the write fits beside these reservations. Throws 403 if it does not fit even without them. */
async function fits(write: Write, reserved: Reserved[]): Promise<boolean> {
  const { attributes, keyspace, growth, now } = write;
  const [quotas, used, creationsPerDay] = await Promise.all([
    quotasOf(write),
    usedBeside(write),
    countCreations(keyspace, growth.owner.id, now),
  ]);
  const committed = [...used.values()].reduce(plus, { ...NOTHING, creationsPerDay });
  // A creation may have committed since its reservation was read, and after the creations were counted.
  const pending = reserved.map((each) =>
    used.has(each.uid) ? { ...NOTHING, creationsPerDay: each.creationsPerDay } : each,
  );
  const expected = pending.reduce(plus, committed);
  if (violations(growth, expected, quotas).length === 0) return true;
  const check = (await mayEscalate(attributes.ctx, growth.cluster.metadata.name)) ? violationsWithEscalate : violations;
  const reasons = check(growth, committed, quotas);
  if (reasons.length === 0) return check(growth, expected, quotas).length === 0;
  const causes = reasons.map((message) => ({ reason: 'OwnerQuotaExceeded', message }));
  throw refusal(attributes, `owner ${JSON.stringify(annotatedOwner(growth.cluster))} ${reasons.join('; ')}`, causes);
}

async function reserve(write: Write): Promise<Charge> {
  const { cluster, owner, before, after } = write.growth;
  const reservation = new Reservation(write.keyspace, owner.id);
  const uid = write.attributes.old === undefined ? cluster.metadata.uid : undefined;
  try {
    const { conditions, operations } = await reservation.reserve({ ...increase(before, after), uid });
    for (let attempt = 0; !(await fits(write, await reservation.earlier())); attempt++) {
      if (attempt < WAITS_MS.length) await sleep(WAITS_MS[attempt]!);
      else await reservation.revokeEarlier();
    }
    if (after.creationsPerDay > 0) operations.push(recordCreation(owner.id, cluster.metadata.uid!, write.now));
    return { conditions, operations, release: () => reservation.release() };
  } catch (error) {
    await reservation.release();
    throw error;
  }
}

async function charge(attributes: Attributes, deployment: Deployment): Promise<Charge | undefined> {
  const growth = growthOf(attributes);
  if (growing(growth).length === 0 || isBuiltIn(growth.cluster.metadata.name)) return undefined;
  // Not the request's keyspace, for which a reservation would count as its commit.
  const write = { attributes, growth, keyspace: deployment.system.sharingRound().keyspace(), now: deployment.now() };
  if (attributes.dryRun) return void (await fits(write, []));
  const [changed] = (await attributes.ctx.keyspace.get([QUOTAS_KEY], { type: 'leader' })).records;
  const sameQuotas = atRevision(QUOTAS_KEY, changed?.modRevision);
  if (isSuperuser(attributes.ctx.user) && (changed === undefined || (await quotasOf(write)).length === 0))
    return { conditions: [sameQuotas], operations: [] };
  const reserved = await reserve(write);
  return { ...reserved, conditions: [sameQuotas, ...reserved.conditions] };
}

export const quotaEnforcement = (deployment: Deployment): Plugin => ({
  name: 'OwnerQuota',
  resources: [`${TENANCY_GROUP}/clusters`],
  operations: ['CREATE', 'UPDATE'],
  charge: (attributes) => charge(attributes, deployment),
});
