import type { Command } from 'commander';
import { withConfirmFlags } from '../shared/confirm.ts';
import { clusterName, managementCommand } from '../shared/management.ts';
import { type OutputFlags, outputOption } from '../shared/output.ts';
import type { BackupFlags } from './keys.ts';

const withKeyFile = (command: Command): Command =>
  command.option('--key-file <file>', "the root key (default: $GUNWALE_ROOT_KEY, or the data folder's)");

function declareSave(parent: Command): void {
  const summary = 'save every cluster with its keys, encrypted under the root key';
  withConfirmFlags(withKeyFile(managementCommand(parent, 'save <file>', summary))).action(
    async (file: string, flags: BackupFlags) => (await import('./actions.ts')).save(file, flags),
  );
}

function declareVerify(parent: Command): void {
  withKeyFile(parent.command('verify <file>').description('check that a backup can be restored, without a server'))
    .option('--data <dir>', 'the data folder that has the root key (.gunwale)')
    .addOption(outputOption())
    .action(async (file: string, flags: BackupFlags & OutputFlags) =>
      (await import('./actions.ts')).verify(file, flags),
    );
}

function declareExtract(parent: Command): void {
  const summary = "write one cluster's objects to a snapshot";
  withConfirmFlags(withKeyFile(parent.command('extract <file> <name> <snapshot>').description(summary)))
    .option('--data <dir>', 'the data folder that has the root key (.gunwale)')
    .action(async (file: string, name: string, snapshot: string, flags: BackupFlags) =>
      (await import('./actions.ts')).extract(file, clusterName(name), snapshot, flags),
    );
}

function declarePrepare(parent: Command): void {
  withKeyFile(parent.command('prepare <file>').description("make a new data folder with a lost deployment's keys"))
    .option('--data <dir>', 'the new data folder (.gunwale)')
    .action(async (file: string, flags: BackupFlags) => (await import('./actions.ts')).prepare(file, flags));
}

function declareRestore(parent: Command): void {
  withKeyFile(
    managementCommand(parent, 'restore <file>', 'rebuild a deployment in a new, empty one, or bring back one cluster'),
  )
    .option(
      '--cluster <name>',
      'restore only this cluster, which was deleted or has lost all replicas; the latter also from a snapshot',
      clusterName,
    )
    .option('--dry-run', 'say what would be restored; nothing is changed')
    .action(async (file: string, flags: BackupFlags & { cluster?: string }) =>
      (await import('./actions.ts')).restore(file, flags),
    );
}

export const backupCommands: ((parent: Command) => void)[] = [
  declareSave,
  declareVerify,
  declareExtract,
  declarePrepare,
  declareRestore,
];
