import type { Command } from 'commander';
import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { ApiError, type Client, hasStatus } from '../client.ts';
import { type ConfirmFlags, confirm, isInteractive, withConfirmFlags } from '../confirm.ts';
import { clusterPath, managementCommand, systemClient } from '../management.ts';
import { clusterUrl, type TargetFlags } from '../target.ts';
import { untilGone, type WaitFlags, withWaitFlags } from './wait.ts';

export function declareDelete(parent: Command): void {
  const summary = 'delete a cluster and wait until its storage is purged';
  withConfirmFlags(withWaitFlags(managementCommand(parent, 'delete <name>', summary)))
    .option('--ignore-not-found', 'succeed if there is no such cluster')
    .action(async (name: string, flags: TargetFlags & WaitFlags & ConfirmFlags & { ignoreNotFound?: true }) => {
      try {
        const system = systemClient(flags);
        // A script that names a cluster means to delete it, so it gets no warning.
        const isChecked = flags.dryRun || (isInteractive() && !flags.yes);
        const uid = isChecked ? await confirmDeletion(system, name, flags) : undefined;
        if (flags.dryRun) return void process.stdout.write(`Dry run: cluster ${name} would be deleted.\n`);
        await deleteCluster(system, { name, uid }, flags);
        process.stdout.write(`Cluster ${name} is ${flags.wait ? 'deleted' : 'being deleted'}.\n`);
      } catch (error) {
        if (!(flags.ignoreNotFound && error instanceof ApiError && hasStatus(error, 404))) throw error;
      }
    });
}

/** Asks only about a deletion that the server would accept. Returns the uid of the cluster in question. */
async function confirmDeletion(system: Client, name: string, flags: ConfirmFlags): Promise<string | undefined> {
  const result = await system.json<ClusterObject | { kind: 'Status' }>('DELETE', clusterPath(name), {
    dryRun: ['All'],
  });
  const { uid, creationTimestamp } = result.kind === 'Cluster' ? result.metadata : ({} as ClusterObject['metadata']);
  const age = creationTimestamp === undefined ? '' : `, created at ${creationTimestamp},`;
  const where = clusterUrl(system.target.server, 'default');
  await confirm([`this deletes cluster ${name} of ${where}${age} with all its objects and keys.`], flags);
  return uid;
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
