/** What `snapshot restore` says before it replaces a cluster's objects. */

import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { oneLine } from '../../local/terminal.ts';
import { UsageError } from '../../local/usage.ts';
import type { ScheduledSnapshot } from '../../management/snapshots/bucket.ts';
import type { Client } from '../shared/client.ts';
import { type ConfirmFlags, confirm } from '../shared/confirm.ts';
import { clusterPath } from '../shared/management.ts';
import { findClusterObject, foreignSnapshot, identityOf } from './origin.ts';
import type { SnapshotFile } from './source.ts';

/** Without `file`, it is a scheduled snapshot, which the server takes only from the cluster's own. */
export async function confirmRestore(
  system: Client,
  name: string,
  file: SnapshotFile | undefined,
  flags: ConfirmFlags & { scheduled?: string },
): Promise<void> {
  const cluster = await (flags.dryRun
    ? system.json<ClusterObject>('GET', clusterPath(name))
    : findClusterObject(system, name));
  const obstacle = cluster && obstacleOf(cluster);
  if (obstacle !== undefined && flags.dryRun) throw new UsageError(`Cluster ${name} cannot be restored${obstacle}.`);
  // The server decides, and its rejection needs no question.
  const foreign = file && !obstacle ? foreignSnapshot(file.header, identityOf(name, cluster)) : undefined;
  await confirm([foreign && `this replaces all objects of cluster ${name} with ${foreign}.`], flags);
  if (!flags.dryRun) return;
  const what = file
    ? `the ${file.objects} of ${oneLine(file.label)}`
    : `those saved at ${await scheduledTime(system, name, flags.scheduled!)}`;
  process.stdout.write(`Dry run: all objects of cluster ${name} would be replaced with ${what}.\n`);
}

function obstacleOf({ metadata, spec }: ClusterObject): string | undefined {
  if (metadata.name === 'system') return ' from a snapshot';
  if (spec.deletionProtection) return ' while it has deletion protection';
  return spec.suspended ? ' while it is suspended' : undefined;
}

async function scheduledTime(system: Client, name: string, scheduled: string): Promise<string> {
  const { items } = await system.json<{ items: ScheduledSnapshot[] }>('GET', clusterPath(name, 'snapshots'));
  const found = items.find((item) => item.name === scheduled);
  if (found === undefined)
    throw new UsageError(`Cluster ${name} has no scheduled snapshot ${JSON.stringify(scheduled)}.`);
  return oneLine(found.time);
}
