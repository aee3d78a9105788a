/**
 * Lets the operator and the controller write a Cluster that its owner keeps writing. Once their writes have met conflicts,
 * they store a hold, and the writes of users without `escalate` wait until it is lifted or has expired. Only writes that
 * were past that check can still win.
 */

import { LRUCache } from 'lru-cache';
import { isSuperuser } from '../../../apiserver/authz/index.ts';
import type { Attributes, Charge, Plugin } from '../../../apiserver/context/context.ts';
import { type ClusterObject, TENANCY_GROUP } from '../../../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../../apiserver/tenants/tenant.ts';
import { tooManyRequests } from '../../../machinery/status/status.ts';
import { putJson } from '../../../protocol/storage/json-record.ts';
import { sleep } from '../../../util/delay.ts';
import { parseJsonBytes } from '../../../util/json-bytes.ts';
import { ownerOf } from '../objects.ts';
import { mayEscalate } from './privileges.ts';

/** A single conflict is ordinary. */
const CONFLICTS = 2;
/** Covers a client that reads the object again before it retries. */
const HOLD_MS = 5_000;
const WAITS_MS: readonly number[] = [50, 150, 300, 500, 1_000, 1_000, 2_000, 2_000];

/** By the uid of the Cluster. It spans requests, because one that names a resourceVersion ends at its first conflict. */
const recentConflicts = new LRUCache<string, number>({ max: 1_000, ttl: 2 * HOLD_MS });
/** The resourceVersion for which a request was last admitted. */
const lastAttempt = new WeakMap<object, string | undefined>();

const holdKey = (uid: string): string => `/gunwale/write-holds/${uid}`;

function hasMetConflict({ ctx, name, object, old }: Attributes): boolean {
  // One request deletes many objects of a collection.
  if (name === '') return false;
  const current = old!.metadata.resourceVersion;
  const expected = lastAttempt.get(ctx.request) ?? object?.metadata.resourceVersion;
  lastAttempt.set(ctx.request, current);
  return Boolean(expected) && expected !== current;
}

async function holdAfterConflicts(attributes: Attributes, { system }: Deployment): Promise<void> {
  const cluster = attributes.old as unknown as ClusterObject;
  const { name, uid = '' } = cluster.metadata;
  if (attributes.dryRun || ownerOf(cluster) === undefined || !hasMetConflict(attributes)) return;
  if (!(await mayEscalate(attributes.ctx, name))) return;
  const conflicts = (recentConflicts.get(uid) ?? 0) + 1;
  recentConflicts.set(uid, conflicts);
  if (conflicts < CONFLICTS) return;
  const hold = { ...putJson(holdKey(uid), { until: Date.now() + HOLD_MS }), ttlSeconds: 60 };
  await system.keyspace().propose({ conditions: [], operations: [hold] });
}

async function isHeld({ system }: Deployment, uid: string): Promise<boolean> {
  const [record] = (await system.keyspace().get([holdKey(uid)], { type: 'leader' })).records;
  return record !== undefined && parseJsonBytes<{ until: number }>(record.value).until > Date.now();
}

async function waitOrLift({ ctx, old, dryRun }: Attributes, deployment: Deployment): Promise<Charge | undefined> {
  const cluster = old as unknown as ClusterObject;
  const { name, uid = '' } = cluster.metadata;
  if (dryRun || ownerOf(cluster) === undefined) return undefined;
  const lift: Charge = { conditions: [], operations: [{ type: 'delete', key: holdKey(uid) }] };
  if (isSuperuser(ctx.user)) return (recentConflicts.get(uid) ?? 0) >= CONFLICTS ? lift : undefined;
  if (!(await isHeld(deployment, uid))) return undefined;
  if (await mayEscalate(ctx, name)) return lift;
  ctx.policy.bare.replicas.unlock();
  for (const waitMs of WAITS_MS) {
    await sleep(waitMs);
    if (!(await isHeld(deployment, uid))) return undefined;
  }
  throw tooManyRequests('the operator is changing this cluster, please try again', 1);
}

export const writePriority = (deployment: Deployment): Plugin => ({
  name: 'ClusterWritePriority',
  resources: [`${TENANCY_GROUP}/clusters`, `${TENANCY_GROUP}/clusters/status`],
  operations: ['UPDATE', 'DELETE'],
  admit: (attributes) => holdAfterConflicts(attributes, deployment),
  // A deletion is not charged.
  async validate(attributes) {
    if (attributes.operation === 'DELETE') await waitOrLift(attributes, deployment);
  },
  charge: (attributes) => waitOrLift(attributes, deployment),
});
