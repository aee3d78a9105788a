import type { Command } from 'commander';
import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { dropContexts } from '../../local/kubeconfig/context-upkeep.ts';
import { UsageError } from '../../local/usage.ts';
import { ApiError, type Client, hasStatus } from '../shared/client.ts';
import { type ConfirmFlags, confirm, isInteractive, withConfirmFlags } from '../shared/confirm.ts';
import { deploymentOf } from '../shared/context-flags.ts';
import { clusterName, clusterPath, managementCommand, systemClient } from '../shared/management.ts';
import { say } from '../shared/output.ts';
import { clusterUrl, type TargetFlags } from '../shared/target.ts';
import { interruptibly } from './interrupt.ts';
import { untilGone, type WaitFlags, withWaitFlags } from './wait.ts';

interface Flags extends TargetFlags, WaitFlags, ConfirmFlags {
  ignoreNotFound?: true;
}

type Target = ClusterObject['metadata'];

export function declareDelete(parent: Command): void {
  const summary = 'delete clusters and wait until their storage is purged';
  withConfirmFlags(withWaitFlags(managementCommand(parent, 'delete <name...>', summary)))
    .option('--ignore-not-found', 'succeed if there is no such cluster')
    .action(deleteClusters);
}

/** As in kubectl, a cluster that cannot be deleted does not spare the others. */
async function deleteClusters(names: string[], flags: Flags): Promise<void> {
  const system = systemClient(flags);
  const deployment = deploymentOf(flags);
  const errors: UsageError[] = [];
  const note = (error: unknown): undefined => {
    if (!(error instanceof UsageError)) throw error;
    if (!(flags.ignoreNotFound && error instanceof ApiError && hasStatus(error, 404))) errors.push(error);
  };
  const named = [...new Set(names.map(clusterName))].map((name): Target => ({ name }));
  // A script that names a cluster means to delete it, so it gets no warning.
  const isChecked = flags.dryRun || (isInteractive() && !flags.yes);
  const targets = isChecked ? await confirmDeletions(system, named, flags, note) : named;
  const deleteOne = async ({ name, uid }: Target): Promise<void> => {
    if (flags.dryRun) return void process.stdout.write(`Dry run: cluster ${name} would be deleted.\n`);
    await deleteCluster(system, { name, uid }, flags);
    process.stdout.write(`Cluster ${name} is ${flags.wait ? 'deleted' : 'being deleted'}.\n`);
    await dropContexts(deployment, name);
  };
  await interruptibly('A deletion that has begun goes on. "gunwale cluster list" shows which.', async () => {
    for (const target of targets) await deleteOne(target).catch(note);
  });
  for (const { message } of errors.slice(0, -1)) say(`gunwale: ${message}`);
  if (errors.length > 0) throw errors.at(-1);
}

/** Asks once, and only about the deletions that the server would accept. Returns those clusters, with their uids. */
async function confirmDeletions(
  system: Client,
  named: readonly Target[],
  flags: ConfirmFlags,
  note: (error: unknown) => undefined,
): Promise<Target[]> {
  const targets: Target[] = [];
  for (const target of named) {
    const result = await system
      .json<ClusterObject | { kind: 'Status' }>('DELETE', clusterPath(target.name), { dryRun: ['All'] })
      .catch(note);
    if (result !== undefined) targets.push(result.kind === 'Cluster' ? result.metadata : target);
  }
  const where = clusterUrl(system.target.server, 'default');
  const warnings = targets.map(({ name, creationTimestamp }) => {
    const age = creationTimestamp === undefined ? '' : `, created at ${creationTimestamp},`;
    return `this deletes cluster ${name} of ${where}${age} with all its objects and keys.`;
  });
  await confirm(warnings, flags);
  return targets;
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
