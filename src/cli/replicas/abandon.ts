/** `gunwale replicas abandon`: declares a replica lost, so that moves and deletions stop waiting for it. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type ClusterObject, withLostReplicas } from '../../apiserver/tenants/cluster-resource.ts';
import { readRecord } from '../../local/data/data-folder.ts';
import { objectFile, REPLICA_NAMESPACE_KEY } from '../../local/data/object-files.ts';
import { planProcesses } from '../../local/process/layout.ts';
import { UsageError } from '../../local/usage.ts';
import { replicaName } from '../../protocol/groups/address.ts';
import type { Members } from '../../protocol/groups/members.ts';
import { firstMembers, type Placement, tenantUidOf } from '../../protocol/groups/placement.ts';
import { type Client, hasStatus } from '../shared/client.ts';
import { clusterPath } from '../shared/management.ts';

const ATTEMPTS = 5;

export interface Abandonment {
  name: string;
  shard: string;
  id: number;
  /** Rejects if the cluster has no quorum. */
  members(): Promise<Members>;
  localData: string | undefined;
}

/** Returns the text for the operator. */
export async function abandon(system: Client, wanted: Abandonment): Promise<string> {
  const { name, id, localData } = wanted;
  const { metadata } = await system.json<ClusterObject>('GET', clusterPath(name));
  const members = metadata.deletionTimestamp ? undefined : await wanted.members().catch(() => undefined);
  if (members !== undefined && id > members.highestId)
    throw new UsageError(`Cluster ${name} never had a replica ${id}.`);
  if (members?.voters.includes(id))
    throw new UsageError(
      `Replica ${id} is a voter of cluster ${name}. First run "gunwale replicas replace ${id} --cluster ${name}".`,
    );
  const cluster = await annotate(system, wanted);
  const file = localData && fileOf(localData, cluster, wanted);
  const remains = file
    ? `Its data may remain in ${file}, which you can delete.`
    : 'Its data may remain in its storage.';
  return `Moves and the deletion of cluster ${name} no longer wait for replica ${id}. ${remains}\n`;
}

async function annotate(system: Client, { name, shard, id }: Abandonment): Promise<ClusterObject> {
  for (let attempt = 1; ; attempt++) {
    const cluster = await system.json<ClusterObject>('GET', clusterPath(name));
    const annotations = withLostReplicas(cluster, shard, [id]);
    const metadata = { resourceVersion: cluster.metadata.resourceVersion, annotations };
    try {
      return await system.json<ClusterObject>('PATCH', clusterPath(name), { metadata });
    } catch (error) {
      if (!hasStatus(error, 409) || attempt === ATTEMPTS) throw error;
    }
  }
}

function fileOf(data: string, { metadata, spec }: ClusterObject, { name, shard, id }: Abandonment): string | undefined {
  const { tenant, replicas, processes } = readRecord(join(data, 'cluster.json'));
  const builtIn = name === 'default' ? tenant.uid : name === 'system' ? name : undefined;
  const object = replicaName(builtIn ?? tenantUidOf(metadata.uid!, spec.jurisdiction), shard, id);
  return planProcesses(data, firstMembers({ replicas } as Placement), processes)
    .map(({ disk }) => objectFile(disk, REPLICA_NAMESPACE_KEY, object))
    .find((file) => existsSync(file));
}
