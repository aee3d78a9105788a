/** The status of a Cluster object. */

import {
  CLUSTERS_PATH,
  type ClusterCondition,
  type ClusterObject,
  type ClusterStatus,
  isBuiltIn,
} from '../../apiserver/tenants/cluster-resource.ts';
import { conditionOf, isSettled, STORAGE_LOST } from '../../apiserver/tenants/conditions.ts';
import { ifAbsent } from '../../apiserver/tenants/settings.ts';
import type { Deployment, TenantRef } from '../../apiserver/tenants/tenant.ts';
import { at } from '../../machinery/api/fields.ts';
import { deepEqual, isObject, type JsonValue } from '../../machinery/api/object.ts';
import { DEFAULT_RELEASE } from '../../machinery/api/releases.ts';
import { formatTime } from '../../machinery/api/time.ts';
import { SupersededError } from '../../protocol/storage/operation-record.ts';
import { callSystem, initialRef, isConflict, readCluster } from './objects.ts';
import { expiryOf } from './runs/expiry.ts';
import { isOvertaken } from './runs/supersession.ts';

export type Condition = Pick<ClusterCondition, 'type' | 'status' | 'reason' | 'message'>;

export const READY: Condition = { type: 'Ready', status: 'True', reason: 'Ready', message: '' };
export const RECONCILED: Condition = { type: 'Reconciled', status: 'True', reason: 'Reconciled', message: '' };

const MAX_MESSAGE_LENGTH = 2_000;
const ATTEMPTS = 5;

export const unmet = ({ type }: Condition, reason: string, message: string): Condition => ({
  type,
  status: 'False',
  reason,
  message: message.slice(0, MAX_MESSAGE_LENGTH),
});

/** The status of a cluster that has just been provisioned. */
export async function readyStatus(
  deployment: Deployment,
  { metadata, spec }: ClusterObject,
  { placement, members }: TenantRef,
): Promise<ClusterStatus> {
  // The controller reads the version of a built-in cluster from its settings.
  const version = isBuiltIn(metadata.name) ? undefined : (spec.version ?? DEFAULT_RELEASE);
  return {
    observedGeneration: metadata.generation,
    version,
    url: await deployment.urlOf(metadata.name),
    placement,
    members,
  };
}

function withConditions({ metadata, status }: ClusterObject, changes: Condition[], now: Date): ClusterCondition[] {
  const byType = new Map(status?.conditions?.map((condition) => [condition.type, condition]));
  for (const change of changes) {
    const old = byType.get(change.type);
    const lastTransitionTime = old?.status === change.status ? old.lastTransitionTime : formatTime(now);
    byType.set(change.type, { ...change, lastTransitionTime, observedGeneration: metadata.generation });
  }
  return [...byType.values()];
}

const formatSize = (bytes: number): string =>
  bytes < 10 * 2 ** 20 ? `${Math.round(bytes / 2 ** 10)}Ki` : `${Math.round(bytes / 2 ** 20)}Mi`;

/**
 * Writes the fields that differ; an undefined one is removed. The result keeps the spec and generation of `cluster`, so a
 * run of the controller never reports a generation that it has not applied.
 */
export function updateStatus(
  deployment: Deployment,
  cluster: ClusterObject,
  fields: ClusterStatus,
  conditions: Condition[] = [],
): Promise<ClusterObject> {
  return writeStatus(deployment, cluster, fields, conditions, () => false);
}

/** As {@link updateStatus}, for a run of the controller. Throws {@link SupersededError} if another has reported meanwhile. */
export async function reportRun(
  deployment: Deployment,
  cluster: ClusterObject,
  fields: ClusterStatus,
  conditions: Condition[],
): Promise<ClusterObject> {
  const reported = await writeStatus(deployment, cluster, fields, conditions, (latest) => isOvertaken(cluster, latest));
  // Nothing may be waiting for this run's result any more, and then no other would correct the status.
  if (isSettled(cluster) && !isSettled(reported)) await deployment.requestReconcile(cluster.metadata.name);
  return reported;
}

async function writeStatus(
  deployment: Deployment,
  cluster: ClusterObject,
  fields: ClusterStatus,
  conditions: Condition[],
  isSuperseded: (latest: ClusterObject) => boolean,
): Promise<ClusterObject> {
  for (let [current, attempt] = [cluster, 1]; ; attempt++) {
    try {
      return await patchStatus(deployment, current, fields, conditions);
    } catch (error) {
      if (!isConflict(error) || attempt === ATTEMPTS) throw error;
      const latest = await readCluster(deployment.system.keyspace(), cluster.metadata.name);
      if (latest === undefined || latest.metadata.uid !== cluster.metadata.uid) throw error;
      if (isSuperseded(latest)) throw new SupersededError();
      current = withStatusOf(latest, cluster);
    }
  }
}

const withStatusOf = (
  { metadata: { resourceVersion }, status }: ClusterObject,
  cluster: ClusterObject,
): ClusterObject => ({
  ...cluster,
  metadata: { ...cluster.metadata, resourceVersion },
  status,
});

/** The merge patch that turns `before` into `after`. */
function replacing(before: JsonValue | undefined, after: JsonValue | undefined): JsonValue {
  if (!isObject(before) || !isObject(after)) return after ?? null;
  const keys = Object.keys({ ...before, ...after });
  return Object.fromEntries(keys.map((key) => [key, replacing(at(before, key), at(after, key))]));
}

function withoutFormerSizes({ status }: ClusterObject, { shards }: ClusterStatus): JsonValue {
  const former = Object.keys(status?.shardSizes ?? {}).filter((name) => !shards?.some((spec) => spec.name === name));
  return shards === undefined ? null : Object.fromEntries(former.map((name) => [name, null]));
}

/** As {@link updateStatus}, but with `conditions` it throws 409 if the object has changed since it was read. */
export async function patchStatus(
  deployment: Deployment,
  cluster: ClusterObject,
  fields: ClusterStatus,
  conditions: Condition[],
): Promise<ClusterObject> {
  const expiry = expiryOf(cluster);
  const wanted: ClusterStatus = {
    ...fields,
    ...(fields.sizeBytes !== undefined && { size: formatSize(fields.sizeBytes) }),
    ...(conditions.length > 0 && {
      conditions: withConditions(cluster, conditions, deployment.now()),
      expiresAt: expiry < Infinity ? formatTime(new Date(expiry)) : undefined,
    }),
  };
  const changed = Object.entries(wanted).filter(
    ([name, value]) => !deepEqual(value, cluster.status?.[name as keyof ClusterStatus] as JsonValue),
  );
  if (changed.length === 0) return cluster;
  const { name, uid, resourceVersion } = cluster.metadata;
  const status = Object.fromEntries(changed.map(([key, value]) => [key, value ?? null]));
  if (status.settings) status.settings = replacing(cluster.status?.settings as JsonValue, status.settings);
  if ('shards' in status) status.shardSizes = withoutFormerSizes(cluster, fields);
  // A patch replaces the whole list of conditions, to which the cluster's control loops write too.
  const patch = { metadata: { uid, ...(conditions.length > 0 && { resourceVersion }) }, status };
  const path = `${CLUSTERS_PATH}/${name}/status`;
  return withStatusOf(await callSystem<ClusterObject>(deployment, 'PATCH', path, patch), cluster);
}

/** The object of a tenant, unless that has been deleted. */
export async function liveCluster(
  deployment: Deployment,
  { name, uid }: Pick<TenantRef, 'name' | 'uid'>,
): Promise<ClusterObject | undefined> {
  const cluster = await readCluster(deployment.system.keyspace(), name);
  if (cluster === undefined || cluster.metadata.deletionTimestamp !== undefined) return undefined;
  return isBuiltIn(name) || initialRef(cluster).uid === uid ? cluster : undefined;
}

/** False if the tenant has been deleted. */
export async function reportSize(
  deployment: Deployment,
  ref: Pick<TenantRef, 'name' | 'uid'>,
  sizeBytes: number,
  shard?: string,
): Promise<boolean> {
  const cluster = await liveCluster(deployment, ref).catch(ifAbsent);
  if (cluster === undefined) return false;
  await updateStatus(deployment, cluster, shard === undefined ? { sizeBytes } : { shardSizes: { [shard]: sizeBytes } });
  // Only a leader reports, so the storage is back.
  if (conditionOf(cluster, STORAGE_LOST)?.status === 'True') await deployment.requestReconcile(ref.name);
  return true;
}
