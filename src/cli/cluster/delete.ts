import type { Command } from 'commander';
import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { ApiError, type Client, hasStatus } from '../client.ts';
import { clusterPath, managementCommand, systemClient } from '../management.ts';
import type { TargetFlags } from '../target.ts';
import { untilGone, type WaitFlags, withWaitFlags } from './wait.ts';

export function declareDelete(parent: Command): void {
  withWaitFlags(managementCommand(parent, 'delete <name>', 'delete a cluster and wait until its storage is purged'))
    .option('--ignore-not-found', 'succeed if there is no such cluster')
    .action(async (name: string, flags: TargetFlags & WaitFlags & { ignoreNotFound?: true }) => {
      try {
        await deleteCluster(systemClient(flags), { name }, flags);
        process.stdout.write(`Cluster ${name} is ${flags.wait ? 'deleted' : 'being deleted'}.\n`);
      } catch (error) {
        if (!(flags.ignoreNotFound && error instanceof ApiError && hasStatus(error, 404))) throw error;
      }
    });
}

/** With a `uid`, a newer cluster of the same name is left alone. */
export async function deleteCluster(
  system: Client,
  { name, uid }: ClusterObject['metadata'],
  flags: WaitFlags,
): Promise<void> {
  const result = await system.json<ClusterObject | { kind: 'Status' }>('DELETE', clusterPath(name), {
    preconditions: { uid },
  });
  if (flags.wait && result.kind === 'Cluster') await untilGone(system, result, flags);
}
