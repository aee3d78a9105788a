/**
 * A run may continue at any later time, beside its successor. `run.ts` fences its writes in the cluster's storage. Its writes
 * in `system` are conditional on the Cluster object instead, where every run reports.
 */

import type { ClusterObject } from '../../../apiserver/tenants/cluster-resource.ts';
import { conditionOf } from '../../../apiserver/tenants/conditions.ts';
import type { TenantRef } from '../../../apiserver/tenants/tenant.ts';
import { deepEqual, type JsonValue } from '../../../machinery/api/object.ts';
import { decodeStored } from '../../../machinery/codec/stored.ts';
import { SupersededError } from '../../../protocol/storage/operation-record.ts';
import type { ClusterRun, ManagedCluster } from '../../operations.ts';
import { Run } from '../../run.ts';
import { clusterKey, readCluster } from '../objects.ts';

const PUBLISH_ATTEMPTS = 50;

async function isLatestSpec({ deployment, cluster: { metadata } }: ManagedCluster): Promise<boolean> {
  const latest = await readCluster(deployment.system.keyspace(), metadata.name);
  return (latest?.metadata.generation ?? metadata.generation) === metadata.generation;
}

/** Precedes a change that follows from the spec and cannot be made conditional, such as one in the snapshot bucket. */
export async function requireLatestSpec(managed: ManagedCluster): Promise<void> {
  if (!(await isLatestSpec(managed))) throw new SupersededError();
}

export function startRun(managed: ManagedCluster): ClusterRun {
  const { deployment, cluster, tenant } = managed;
  const run = new Run(tenant, { generation: cluster.metadata.generation ?? 1, isLatest: () => isLatestSpec(managed) });
  return { deployment, cluster, tenant: run.tenant, run };
}

/** Whether, since this run read `cluster`, its deletion has begun or a run for the same spec or a later one has reported. */
export function isOvertaken(cluster: ClusterObject, latest: ClusterObject): boolean {
  if (latest.metadata.deletionTimestamp !== cluster.metadata.deletionTimestamp) return true;
  const [seen, reported] = [cluster, latest].map((each) => conditionOf(each, 'Reconciled'));
  const isOlder = (reported?.observedGeneration ?? 0) < (cluster.metadata.generation ?? 0);
  return !isOlder && !deepEqual(seen as JsonValue | undefined, reported as JsonValue | undefined);
}

/** A late entry would name former replicas, outlive the cluster, or take the name from its successor. */
export async function publishUnlessSuperseded({ deployment, cluster, run }: ClusterRun, ref: TenantRef): Promise<void> {
  const key = clusterKey(ref.name);
  let revision = Number(cluster.metadata.resourceVersion);
  for (let attempt = 1; !(await deployment.publish(ref, [{ type: 'revision', key, revision }])); attempt++) {
    if (attempt === PUBLISH_ATTEMPTS) throw new Error('the Cluster keeps changing');
    const [record] = (await deployment.system.keyspace().get([key], { type: 'linearizable' })).records;
    if (record === undefined) throw new SupersededError();
    const latest = decodeStored(record) as unknown as ClusterObject;
    if (latest.metadata.uid !== cluster.metadata.uid || isOvertaken(cluster, latest)) throw new SupersededError();
    await run.confirm();
    revision = record.modRevision;
  }
}
