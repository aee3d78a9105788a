/** Tells a host which nodes to run, and when to ask again. */
import { Buffer } from 'node:buffer';
import { CLUSTERS_PREFIX, type ClusterObject, versionOf } from '../../apiserver/tenants/cluster-resource.ts';
import type { Assignment, HostChanges, HostGrant, HostPlan, HostSync } from '../../apiserver/tenants/node-hosts.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import { DEFAULT_RELEASE } from '../../machinery/api/releases.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { HOST_WAIT_MS } from '../../protocol/services/node-host.ts';
import type { Keyspace, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { clusterKey, eachRecord, isConflict } from '../lifecycle/objects.ts';
import { isExpired } from '../lifecycle/runs/expiry.ts';
import { patchStatus } from '../lifecycle/status.ts';
import { type Host, isCurrent, placeNodes, serves, settingsDigestOf } from './placement.ts';
import { markNodesStopped } from './stale-status.ts';

const ATTEMPTS = 5;

/** The cluster, if it has or has had nodes and could be this host's. Most are ruled out without decoding. */
function concerning(grant: HostGrant, record: StoredRecord): ClusterObject | undefined {
  const { buffer, byteOffset, length } = record.value;
  if (!Buffer.from(buffer, byteOffset, length).includes('"nodes"')) return undefined;
  const cluster = decodeStored(record) as unknown as ClusterObject;
  return serves(grant, cluster) || cluster.status?.nodeHost?.name === grant.name ? cluster : undefined;
}

/** Throws 409 if a cluster has changed meanwhile. That is what keeps two hosts from claiming the same one. */
async function plan(deployment: Deployment, grant: Host, sync: HostSync): Promise<HostPlan> {
  const keyspace = deployment.system.keyspace();
  const { revision } = await keyspace.get([clusterKey('system')], { type: 'linearizable' });
  const wanting: ClusterObject[] = [];
  for await (const record of eachRecord(keyspace, { prefix: CLUSTERS_PREFIX })) {
    const cluster = concerning(grant, record);
    if (!cluster?.spec.nodes || cluster.metadata.deletionTimestamp || isExpired(deployment, cluster)) continue;
    // The settings can be large.
    const { settings: _, ...spec } = cluster.spec;
    wanting.push({ ...cluster, spec });
  }
  const clusters: Assignment[] = [];
  const reports = new Map(sync.reports.map((report) => [report.uid, report]));
  const restarting: ClusterObject[] = [];
  for (const { cluster, nodes, condition } of placeNodes(grant, sync, wanting)) {
    const claim = nodes === undefined ? {} : { nodeHost: { name: grant.name, id: sync.id } };
    if (condition !== undefined) await patchStatus(deployment, cluster, claim, [condition]);
    const { name, uid } = cluster.metadata;
    if (nodes === undefined) continue;
    clusters.push({
      name,
      uid: uid!,
      version: versionOf(cluster) ?? DEFAULT_RELEASE,
      settingsDigest: settingsDigestOf(cluster),
      nodes,
    });
    if (nodes > 0 && cluster.status?.nodeHost && !isCurrent(reports.get(uid!), cluster)) restarting.push(cluster);
  }
  // A webhook that runs on these nodes can reject it, and must not keep them from starting.
  await Promise.allSettled(restarting.map((cluster) => markNodesStopped(deployment, cluster)));
  return { revision, clusters };
}

export async function syncHost(deployment: Deployment, grant: Host, sync: HostSync): Promise<HostPlan> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await plan(deployment, grant, sync);
    } catch (error) {
      if (!isConflict(error) || attempt === ATTEMPTS) throw error;
    }
  }
}

/** A watch leaves an idle `system` idle, which reading the clusters at intervals would not. */
export async function awaitChange(
  keyspace: Keyspace,
  grant: HostGrant,
  after: number,
  cancelled: AbortSignal,
): Promise<HostChanges> {
  const stream = await keyspace.watch(
    { prefix: CLUSTERS_PREFIX, start: { type: 'after', revision: after } },
    cancelled,
  );
  const timer = setTimeout(() => stream.close(), HOST_WAIT_MS);
  let revision = after;
  try {
    for (let events = await stream.next(); events !== undefined; events = await stream.next())
      for (const event of events) {
        revision = 'record' in event ? event.record.modRevision : event.revision;
        const changed = 'record' in event ? concerning(grant, event.record) !== undefined : event.type !== 'progress';
        if (changed) return { changed, revision };
      }
    return { changed: false, revision };
  } finally {
    clearTimeout(timer);
    stream.close();
  }
}
