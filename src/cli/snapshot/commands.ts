import { type Command, Option } from 'commander';
import { UsageError } from '../../local/usage.ts';
import type { ScheduledSnapshot } from '../../management/snapshots/bucket.ts';
import { withTimeoutFlag } from '../shared/busy.ts';
import { type ConfirmFlags, withConfirmFlags } from '../shared/confirm.ts';
import { clusterPath, managementCommand, systemClient } from '../shared/management.ts';
import { type OutputFlags, outputOption, printAs, printTable } from '../shared/output.ts';
import type { TargetFlags } from '../shared/target.ts';
import type { KeyFlags } from './source.ts';

type Flags = TargetFlags & KeyFlags & ConfirmFlags & { scheduled?: string; fromReplica?: string };

export const withSnapshotKeyFlags = (command: Command): Command =>
  command.option(
    '--key-file <file>',
    'passphrase of the snapshot (default: $GUNWALE_SNAPSHOT_PASSPHRASE), or the root key for a file from R2',
  );

export function declareSave(parent: Command): void {
  withConfirmFlags(managementCommand(parent, 'save <name> <file>', "save a cluster's objects to a file"))
    .option('--key-file <file>', 'encrypt with the passphrase in this file (default: $GUNWALE_SNAPSHOT_PASSPHRASE)')
    .option('--scheduled <snapshot>', 'download a scheduled snapshot instead of taking a new one')
    .addOption(
      new Option('--from-replica <id>', "read one replica's data, without a quorum (operator only)").conflicts(
        'scheduled',
      ),
    )
    .action(async (name: string, file: string, flags: Flags) => {
      if (flags.dryRun && flags.fromReplica === undefined) await systemClient(flags).json('GET', clusterPath(name));
      const source =
        flags.fromReplica === undefined
          ? (await import('./source.ts')).download(systemClient(flags), name, flags.scheduled)
          : (await import('./from-replica.ts')).fromReplica(systemClient(flags), name, flags.fromReplica);
      await (await import('./save.ts')).saveSnapshot(source, file, flags);
    });
}

export function declareRestore(parent: Command): void {
  const summary = 'replace all objects of a cluster with those of a snapshot';
  const command = withConfirmFlags(withSnapshotKeyFlags(managementCommand(parent, 'restore <name> [file]', summary)));
  withTimeoutFlag(command, 'how long to wait for another operation')
    .option('--scheduled <snapshot>', "restore one of the cluster's scheduled snapshots instead of a file")
    .action(async (name: string, file: string | undefined, flags: Flags & { timeout: number }) => {
      if ((file === undefined) === (flags.scheduled === undefined))
        throw new UsageError('Give either a file or --scheduled.');
      const [{ restoreSnapshot }, { download, openSnapshot }, { confirmRestore }] = await Promise.all([
        import('./restore.ts'),
        import('./source.ts'),
        import('./confirm-restore.ts'),
      ]);
      const system = systemClient(flags);
      const snapshot = file === undefined ? undefined : await openSnapshot(file, flags);
      await confirmRestore(system, name, snapshot, flags);
      if (!flags.dryRun)
        await restoreSnapshot(system, name, snapshot ?? download(system, name, flags.scheduled), flags);
    });
}

export function declareSnapshotList(parent: Command): void {
  managementCommand(parent, 'list <name>', "list a cluster's scheduled snapshots")
    .addOption(outputOption())
    .action(async (name: string, flags: TargetFlags & OutputFlags) => {
      const list = await systemClient(flags).json<{ items: ScheduledSnapshot[] }>(
        'GET',
        clusterPath(name, 'snapshots'),
      );
      if (flags.output) printAs(flags.output, list);
      else
        printTable([
          ['NAME', 'TIME', 'BYTES'],
          ...list.items.map((item) => [item.name, item.time, String(item.sizeBytes)]),
        ]);
    });
}

export function declareVerify(parent: Command): void {
  withSnapshotKeyFlags(
    parent.command('verify <file>').description('check that a snapshot file can be restored, without a server'),
  )
    .addOption(outputOption())
    .action(async (file: string, flags: KeyFlags & OutputFlags) => {
      const { header, objects } = await (await import('./source.ts')).openSnapshot(file, flags);
      if (flags.output) printAs(flags.output, { ...header, objects });
      else
        printTable([
          ['CLUSTER', 'TIME', 'REVISION', 'OBJECTS', 'VERSION'],
          [header.cluster, header.createdAt, header.revision, objects, header.settings.kubernetesVersion].map(String),
        ]);
    });
}
