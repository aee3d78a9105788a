/** An owner's finalizers delay the owner's own deletion of a Cluster, but not the operator's or the TTL's. */

import type { Attributes, RequestContext } from '../../../apiserver/context/context.ts';
import {
  CLUSTER_FINALIZER,
  CLUSTERS_PATH,
  type ClusterObject,
  OWNER_ANNOTATION,
  TENANCY_GROUP,
} from '../../../apiserver/tenants/cluster-resource.ts';
import { finalizerWait } from '../../../apiserver/tenants/conditions.ts';
import type { Deployment } from '../../../apiserver/tenants/tenant.ts';
import { putJson, readJson } from '../../../protocol/storage/json-record.ts';
import type { RunResult } from '../../operations.ts';
import { callSystem, OPERATOR, readCluster, retryOnConflict } from '../objects.ts';
import { expiryOf } from '../runs/expiry.ts';
import { RECONCILED, unmet, updateStatus } from '../status.ts';
import { mayEscalate } from './privileges.ts';

/** The finalizers that someone with `escalate` added, separated by commas. Only the server sets it. */
const OPERATOR_FINALIZERS = `${TENANCY_GROUP}/operator-finalizers`;

/** The finalizers that the operator's deletion has overruled. */
interface Overruled {
  uid: string | undefined;
  finalizers: string[];
}

const overruledKey = (name: string): string => `/gunwale/overruled-finalizers/${name}`;

const addedFinalizers = ({ metadata }: ClusterObject): string[] =>
  (metadata.finalizers ?? []).filter((finalizer) => finalizer !== CLUSTER_FINALIZER);

function ownerFinalizers(cluster: ClusterObject): string[] {
  const { annotations = {} } = cluster.metadata;
  // Earlier releases did not record who added a finalizer.
  if (annotations[OPERATOR_FINALIZERS] === undefined && annotations[OWNER_ANNOTATION] === OPERATOR) return [];
  const operators = new Set(annotations[OPERATOR_FINALIZERS]?.split(','));
  return addedFinalizers(cluster).filter((finalizer) => !operators.has(finalizer));
}

/** Records which finalizers are the operator's. `cluster` has annotations. */
export async function markFinalizers(
  ctx: RequestContext,
  cluster: ClusterObject,
  old: ClusterObject | undefined,
): Promise<void> {
  const { name, annotations } = cluster.metadata;
  delete annotations![OPERATOR_FINALIZERS];
  const finalizers = addedFinalizers(cluster);
  if (finalizers.length === 0) return;
  const [existing, owners] = [new Set(old?.metadata.finalizers), new Set(old && ownerFinalizers(old))];
  const isOperator = finalizers.some((each) => !existing.has(each)) && (await mayEscalate(ctx, name));
  annotations![OPERATOR_FINALIZERS] = finalizers
    .filter((each) => (existing.has(each) ? !owners.has(each) : isOperator))
    .join();
}

/** Deleting an object that is already being deleted writes nothing, so a record of its own tells the controller. */
export async function overruleFinalizers({ ctx, old, dryRun }: Attributes): Promise<void> {
  const cluster = old as unknown as ClusterObject;
  const { name, uid } = cluster.metadata;
  const finalizers = ownerFinalizers(cluster);
  if (dryRun || finalizers.length === 0 || !(await mayEscalate(ctx, name))) return;
  const put = putJson(overruledKey(name), { uid, finalizers } satisfies Overruled);
  await ctx.keyspace.propose({ conditions: [], operations: [{ ...put, work: [{ loop: 'cluster', item: name }] }] });
}

export async function isOverruled({ system }: Deployment, { metadata }: ClusterObject): Promise<boolean> {
  const record = await readJson<Overruled>(system.keyspace(), overruledKey(metadata.name));
  return record !== undefined && record.value.uid === metadata.uid;
}

/** After the purge: removes the server's finalizer and the overruled ones, and reports those that remain. */
export async function releaseFinalizers(
  deployment: Deployment,
  { metadata: { name, uid } }: ClusterObject,
): Promise<RunResult> {
  const cluster = await readCluster(deployment.system.keyspace(), name);
  if (cluster === undefined || cluster.metadata.uid !== uid) return { dueAt: Infinity };
  return (await retryOnConflict(deployment, cluster, (current) => release(deployment, current))) ?? { dueAt: Infinity };
}

async function release(deployment: Deployment, current: ClusterObject): Promise<RunResult> {
  const { system } = deployment;
  const { name, uid } = current.metadata;
  let cluster = current;
  const [key, owners, expiry] = [overruledKey(name), ownerFinalizers(cluster), expiryOf(cluster)];
  const record = owners.length > 0 ? await readJson<Overruled>(system.keyspace(), key) : undefined;
  const overruled = record !== undefined && record.value.uid === uid ? record.value.finalizers : [];
  const isExpired = expiry <= deployment.now().getTime();
  const released = new Set(isExpired ? owners : overruled);
  const finalizers = addedFinalizers(cluster).filter((finalizer) => !released.has(finalizer));
  if (finalizers.length !== cluster.metadata.finalizers?.length) {
    const metadata = { resourceVersion: cluster.metadata.resourceVersion, finalizers };
    cluster = await callSystem<ClusterObject>(deployment, 'PATCH', `${CLUSTERS_PATH}/${name}`, { metadata });
  }
  if (record !== undefined)
    await system.keyspace().propose({
      conditions: [{ type: 'revision', key, revision: record.revision }],
      operations: [{ type: 'delete', key }],
    });
  if (finalizers.length === 0) return { dueAt: Infinity };
  await updateStatus(deployment, cluster, {}, [unmet(RECONCILED, 'Finalizing', finalizerWait(finalizers))]);
  return { dueAt: isExpired ? Infinity : expiry };
}
