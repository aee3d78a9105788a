import { type Command, Option } from 'commander';
import { protect } from '../../apiserver/config/protections.ts';
import {
  CLUSTERS_PATH,
  type ClusterObject,
  type ClusterSpec,
  TENANCY_VERSION,
} from '../../apiserver/tenants/cluster-resource.ts';
import type { ContextFlags } from '../../local/flags/context.ts';
import { UsageError } from '../../local/usage.ts';
import { snapshotProtections } from '../../management/snapshots/format.ts';
import { JURISDICTIONS } from '../../protocol/groups/placement.ts';
import { shellWord } from '../../util/shell.ts';
import { type ImportFlags, withImportFlags } from '../import/flags.ts';
import type { Client } from '../shared/client.ts';
import { wantedContext, withContextFlags } from '../shared/context-flags.ts';
import { clusterName, managementCommand, systemClient, writeQuery } from '../shared/management.ts';
import { type OutputFormat, outputOption, printAs, say } from '../shared/output.ts';
import { retry } from '../shared/retry.ts';
import { clusterUrl, type TargetFlags } from '../shared/target.ts';
import { checkedWrite } from '../shared/version-check.ts';
import { withSnapshotKeyFlags } from '../snapshot/commands.ts';
import type { KeyFlags } from '../snapshot/source.ts';
import { deleteCluster } from './delete.ts';
import { warnOfEvents } from './events-left-out.ts';
import { interruptibly } from './interrupt.ts';
import { addAdminContext } from './kubeconfig.ts';
import { explainUnknownProtection, patchSpec, unprotected } from './protection.ts';
import { declareSpecFlags, type SpecChange } from './spec-flags.ts';
import { untilNodesReady, untilSettled, type WaitFlags, withWaitFlags } from './wait.ts';

interface CreateFlags extends TargetFlags, WaitFlags, KeyFlags, ImportFlags, ContextFlags {
  from?: string;
  fromSnapshot?: string;
  dryRun?: true | undefined;
  output?: OutputFormat;
}

export function declareCreate(parent: Command): void {
  const command = withWaitFlags(
    managementCommand(parent, 'create <name>', 'create a cluster and wait until it is ready'),
  )
    .addOption(outputOption())
    .option('--from <cluster>', "copy this cluster's objects", clusterName)
    .addOption(
      new Option('--from-snapshot <file>', 'restore this snapshot into it').conflicts(['from', 'wait', 'dryRun']),
    )
    .addOption(new Option('--jurisdiction <name>', 'keep the stored data in a jurisdiction').choices(JURISDICTIONS));
  const change = declareSpecFlags(withSnapshotKeyFlags(withImportFlags(withContextFlags(command))));
  command.action(async (name: string, flags: CreateFlags) => {
    if (flags.addContext && !flags.wait)
      throw new UsageError('--add-context cannot be combined with --no-wait: only a ready cluster issues credentials.');
    const system = systemClient(flags);
    await wantedContext(name, flags);
    const remedy = `"gunwale cluster get ${clusterName(name)}" shows it, and "gunwale cluster delete ${name}" removes it.`;
    if (flags.fromSnapshot !== undefined) {
      const restore = (): Promise<ClusterObject> => createFromSnapshot(system, name, change, flags);
      const note = `Cluster ${name} may exist without the objects of the snapshot. ${remedy}`;
      return report(system, await interruptibly(note, restore), flags);
    }
    if (flags.fromKubeconfig !== undefined) {
      const { importCluster } = await import('../import/index.ts');
      const post = (spec: ClusterSpec, dryRun?: true): Promise<ClusterObject> =>
        postCluster(system, name, spec, { dryRun });
      return report(system, await importCluster(system, post, change, flags), flags);
    }
    const spec = change({}, flags.from === undefined ? undefined : 'unknown');
    const post = (): Promise<ClusterObject> => postCluster(system, name, spec, flags);
    const created = await (flags.dryRun
      ? post()
      : interruptibly(`Cluster ${name} may have been created. ${remedy}`, post));
    const wait = (): Promise<ClusterObject> => untilNodesReady(system, created, flags);
    const note = `Cluster ${name} is still being created. ${remedy}`;
    await report(system, flags.wait && !flags.dryRun ? await interruptibly(note, wait) : created, flags);
  });
}

/** A failure deletes the cluster, so that an empty one is not mistaken for the restored one. */
async function createFromSnapshot(
  system: Client,
  name: string,
  change: SpecChange,
  flags: CreateFlags,
): Promise<ClusterObject> {
  const [{ openSnapshot }, { isTransient, restoreSnapshot }] = await Promise.all([
    import('../snapshot/source.ts'),
    import('../snapshot/restore.ts'),
  ]);
  const snapshot = await openSnapshot(flags.fromSnapshot!, flags);
  const { kubernetesVersion: version, protections: _, ...saved } = snapshot.header.settings;
  const settings = protect(saved, snapshotProtections(snapshot.header), {});
  const spec = change({ version, settings }, version);
  if (spec.deletionProtection) await postCluster(system, name, spec, { dryRun: true });
  const created = await postCluster(system, name, unprotected(spec));
  try {
    await untilSettled(system, created, flags);
    await restoreSnapshot(system, name, snapshot, { isClone: true, timeout: flags.timeout });
  } catch (error) {
    await deleteCluster(system, created.metadata, flags).then(
      () => say(`The restore failed, so cluster ${name} was deleted.`),
      ({ message }: Error) => say(`The restore failed, and cluster ${name} could not be deleted: ${message}`),
    );
    throw error;
  }
  const protectIt = (): Promise<ClusterObject> => patchSpec(system, created, { deletionProtection: true });
  if (spec.deletionProtection)
    await retry(flags.timeout * 1000, protectIt, isTransient).catch(({ message }: Error) => {
      throw new UsageError(`Cluster ${name} is restored, but its deletion protection is not on: ${message}`);
    });
  return untilNodesReady(system, created, flags);
}

export function postCluster(
  system: Client,
  name: string,
  spec: ClusterSpec,
  { dryRun }: Pick<CreateFlags, 'dryRun'> = {},
): Promise<ClusterObject> {
  const cluster = { apiVersion: TENANCY_VERSION, kind: 'Cluster', metadata: { name: clusterName(name) }, spec };
  const isSlow = spec.from !== undefined && spec.version !== undefined;
  return checkedWrite<ClusterObject>(system, {
    method: 'POST',
    path: CLUSTERS_PATH + writeQuery(dryRun),
    body: cluster,
    cluster: name,
    isSlow,
  }).catch(explainUnknownProtection);
}

async function report(system: Client, cluster: ClusterObject, flags: CreateFlags): Promise<void> {
  const { name } = cluster.metadata;
  const target = (['kubeconfig', 'data'] as const).map((flag) => flags[flag] && ` --${flag} ${shellWord(flags[flag])}`);
  const command = `gunwale cluster kubeconfig ${name}${target.join('')}`;
  warnOfEvents(cluster);
  if (flags.output) printAs(flags.output, cluster);
  else if (flags.dryRun)
    process.stdout.write(`Dry run: cluster ${name} can be created with Kubernetes ${cluster.spec.version}.\n`);
  else if (!flags.wait) process.stdout.write(`Cluster ${name} is being created.\n`);
  else {
    process.stdout.write(`Cluster ${name} is ready on ${clusterUrl(system.target.server, name)}\n`);
    if (!flags.addContext) say(`\n  ${command} > ${name}.kubeconfig\n`);
  }
  const named = flags.contextName ? ` --context-name ${shellWord(flags.contextName)}` : '';
  if (flags.addContext && !flags.dryRun)
    await addAdminContext(name, flags).catch(({ message }: Error) => {
      throw new UsageError(
        `Cluster ${name} exists, but has no context: ${message}\nTo add one, run: ${command} --add-context${named}`,
      );
    });
}
