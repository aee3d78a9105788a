/** What a rebuild changes in Cluster objects. */

import {
  type ClusterObject,
  isBuiltIn,
  isReady,
  LOST_REPLICAS_ANNOTATION,
} from '../../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import type { ShardSpec } from '../../keyspace/shared/shards.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { decodeStored, encodeStored } from '../../machinery/codec/stored.ts';
import { tooManyRequests } from '../../machinery/status/status.ts';
import type { Placement } from '../../protocol/groups/placement.ts';
import { clusterKey } from '../lifecycle/objects.ts';
import type { Entry, PlainRecord } from '../snapshots/entries.ts';

const ATTEMPTS = 10;

/** Without these parts of the status, the controller checks the settings, the replicas and the data key again. */
function unreconciled({ key, meta }: PlainRecord, { status = {}, ...cluster }: ClusterObject): Entry {
  const { observedGeneration: _generation, encryption: _encryption, conditions = [], ...kept } = status;
  const current = conditions.filter(({ type }) => type !== 'Reconciled' && type !== 'StorageLost');
  const object = { ...cluster, status: { ...kept, conditions: current } } as unknown as KubeObject;
  const { value, tag } = encodeStored(object, meta.tag.schema);
  return { key, value, meta: { labels: meta.labels, fields: meta.fields, terms: meta.terms, tag }, object };
}

/** Undefined for a cluster that had no storage yet. It may have served since, so it must not be created a second time. */
export async function restoredCluster(deployment: Deployment, entry: Entry): Promise<Entry | undefined> {
  const cluster = decodeStored({ ...entry, createRevision: 0, modRevision: 0 }) as unknown as ClusterObject;
  const { name, deletionTimestamp } = cluster.metadata;
  const isKnown = isBuiltIn(name) || isReady(cluster) || deletionTimestamp !== undefined;
  return isKnown || (await deployment.find(name)) ? unreconciled(entry, cluster) : undefined;
}

/** The groups in use have new replicas. A former shard stays abandoned, because its name cannot be used again. */
function forgetLostReplicas({ metadata: { annotations = {} } }: ClusterObject, shards: readonly ShardSpec[]): void {
  const isFormer = (entry: string): boolean =>
    entry.includes('/') && !shards.some(({ name }) => entry.startsWith(`${name}/`));
  const kept = annotations[LOST_REPLICAS_ANNOTATION]?.split(',').filter(isFormer) ?? [];
  if (kept.length > 0) annotations[LOST_REPLICAS_ANNOTATION] = kept.join();
  else delete annotations[LOST_REPLICAS_ANNOTATION];
}

/** Has the controller look afresh at a cluster that has new replicas. `placement` replaces that of its spec. */
export async function resetCluster(
  { system }: Deployment,
  name: string,
  shards: readonly ShardSpec[],
  placement?: Placement,
): Promise<void> {
  const key = clusterKey(name);
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const [record] = (await system.keyspace().get([key], { type: 'linearizable' })).records;
    if (record === undefined) return;
    const cluster = decodeStored(record) as unknown as ClusterObject;
    forgetLostReplicas(cluster, shards);
    if (placement !== undefined) cluster.spec = { ...cluster.spec, jurisdiction: undefined, ...placement };
    const { value, meta } = unreconciled(record, cluster);
    const { ok } = await system.keyspace().propose({
      conditions: [{ type: 'revision', key, revision: record.modRevision }],
      operations: [{ type: 'put', key, value, meta, work: [{ loop: 'cluster', item: name }] }],
    });
    if (ok) return;
  }
  throw tooManyRequests(`the object of cluster ${name} keeps changing, please try again`, 1);
}
