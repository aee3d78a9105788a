/** What the `gunwale backup` commands do with their flags, and what they print. */
import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { dataFlag } from '../../local/kubeconfig/kubeconfig.ts';
import { oneLine } from '../../local/terminal.ts';
import { UsageError } from '../../local/usage.ts';
import { unseal } from '../../management/backup/protocol.ts';
import { shellWord } from '../../util/shell.ts';
import { Client } from '../shared/client.ts';
import { type ConfirmFlags, confirm } from '../shared/confirm.ts';
import { fileVersion } from '../shared/keep-file.ts';
import { type OutputFlags, printAs, printTable, say } from '../shared/output.ts';
import { clusterUrl, findTarget } from '../shared/target.ts';
import { destinationOf, replaceFile, saveSnapshot } from '../snapshot/save.ts';
import { openSnapshot } from '../snapshot/source.ts';
import { BackupEncoder, BackupFile, isBackup, type Manifest } from './file.ts';
import { CONFIG_FILE, prepareFolder, readFolderKeys } from './folder.ts';
import { type BackupFlags, findRootKeys, type RootKeys } from './keys.ts';
import { keepExpired, type Loss, lossOf } from './overwrite.ts';
import { deploymentInfo, type Outcome, restoreCluster, restoreDeployment, restoreSection } from './restore.ts';
import { backupChunks, type Operator } from './save.ts';
import { snapshotIn } from './section.ts';
import { requireSection, verifyBackup, verifySection } from './verify.ts';

/** Finding out that a cluster's storage is lost can take a while. */
export const REQUEST_MS = 120_000;

const KEPT = 'It will be kept beside the new file.';

const OUTCOMES = {
  Restored: 'is restored',
  Recreated: 'was deleted, and is restored with its spec, keys and credentials',
  Unchanged: 'was already restored from this file',
  Kept: 'still has its own storage, and was left as it is',
  Deleted: 'was deleted since the backup, and is listed without its data',
} as const;

const PLANS: Record<keyof typeof OUTCOMES, string> = {
  Restored: 'would be restored',
  Recreated: 'was deleted, and would be restored with its spec, keys and credentials',
  Unchanged: OUTCOMES.Unchanged,
  Kept: 'still has its own storage, and would be left as it is',
  Deleted: 'was deleted since the backup, and would be listed without its data',
};

/** `folder` is where the deployment's keys may be. */
function connect(flags: BackupFlags): { operator: Client; folder: string; localData: string | undefined } {
  const { connection, file, localData } = findTarget(flags);
  const operator = new Client({ ...connection, server: clusterUrl(connection.server, 'default') }, REQUEST_MS);
  return { operator, folder: flags.data ?? dirname(file), localData };
}

function requireComplete({ missing }: Manifest, consequence: string): void {
  if (missing.length === 0) return;
  const lines = missing.map(({ name, reason }) => `Cluster ${name} could not be saved: ${oneLine(reason)}`);
  throw new UsageError([consequence, ...lines].join('\n'));
}

export async function save(path: string, flags: BackupFlags): Promise<void> {
  const { operator, folder, localData } = connect(flags);
  const { keyId, local } = await deploymentInfo(operator);
  const keys = await findRootKeys(folder, flags.keyFile);
  const rootKey = keys.get(keyId);
  if (rootKey === undefined)
    throw new UsageError("A backup is encrypted under the deployment's root key: pass --key-file with it.");
  if (local && localData === undefined)
    throw new UsageError('The keys of a local deployment are in its data folder: run this there, with --data.');
  const encoder = new BackupEncoder(rootKey, local ? readFolderKeys(localData!) : undefined);
  await writeBackup(path, operator, encoder, { ...flags, keys });
}

/** Throws UsageError if a cluster is missing from the file. `keys` may open the file that is replaced. */
export async function writeBackup(
  path: string,
  operator: Operator,
  encoder: BackupEncoder,
  { keys, ...flags }: ConfirmFlags & { keys: RootKeys },
): Promise<void> {
  const { manifest } = encoder;
  // The earlier file may have the only copy of what is missing now.
  const suffix = (): string => (manifest.missing.length > 0 && existsSync(path) ? '.incomplete' : '');
  const lossIn = (file: string): Promise<Loss> => lossOf(file, encoder, keys, operator);
  const keeps = async (existing: string): Promise<boolean> => {
    const examined = fileVersion(existing);
    const { warning, notice } = await lossIn(existing);
    if (notice !== undefined) say(notice);
    if (notice !== undefined && !flags.dryRun) await keepExpired(existing, examined, lossIn);
    await confirm([warning && `${warning} ${KEPT}`], flags);
    return warning !== undefined;
  };
  if (flags.dryRun) {
    const destination = destinationOf(path);
    for await (const _ of backupChunks(operator, encoder));
    await keeps(destination + suffix());
    say(`Would save ${manifest.clusters.length} clusters to ${destination + suffix()}. Nothing was changed.`);
    return requireComplete(manifest, 'The backup would be incomplete.');
  }
  const written = await replaceFile(path, backupChunks(operator, encoder), suffix, keeps);
  say(
    `Saved ${manifest.clusters.length} clusters to ${written}. Restoring them takes the root key: keep it elsewhere.`,
  );
  requireComplete(manifest, 'The backup is incomplete.');
}

const openOffline = async (path: string, { data = '.gunwale', keyFile }: BackupFlags): Promise<BackupFile> =>
  BackupFile.open(path, await findRootKeys(data, keyFile));

export async function verify(path: string, flags: BackupFlags & OutputFlags): Promise<void> {
  const backup = await openOffline(path, flags);
  const clusters = (await verifyBackup(backup)).map(({ name, header: { createdAt, revision }, objects }) => ({
    name,
    createdAt,
    revision,
    objects,
  }));
  if (flags.output) printAs(flags.output, { clusters, missing: backup.manifest.missing });
  else
    printTable([['CLUSTER', 'TIME', 'REVISION', 'OBJECTS'], ...clusters.map((row) => Object.values(row).map(String))]);
  requireComplete(backup.manifest, 'The backup is intact, but incomplete.');
}

export async function extract(path: string, name: string, snapshot: string, flags: BackupFlags): Promise<void> {
  const backup = await openOffline(path, flags);
  requireSection(backup, name);
  // `--key-file` is the root key here, not a passphrase.
  const { yes, dryRun } = flags;
  await saveSnapshot({ label: path, open: async () => snapshotIn(backup.section(name)) }, snapshot, { yes, dryRun });
}

export async function prepare(path: string, flags: BackupFlags): Promise<void> {
  const data = resolve(flags.data ?? '.gunwale');
  const backup = await openOffline(path, flags);
  const head = (await verifyBackup(backup)).find(({ name }) => name === 'default')?.head;
  const config = head && (await unseal(head, backup.rootKey))?.config;
  await prepareFolder(data, backup, config);
  const isLocal = backup.manifest.folder !== undefined;
  say(`Prepared ${data}. Continue with these commands, and add the flags that the lost deployment had:`);
  const steps = [
    ...(!isLocal && config ? [`npx wrangler secret put GUNWALE_CONFIG < ${shellWord(join(data, CONFIG_FILE))}`] : []),
    `gunwale ${isLocal ? 'start' : 'deploy'}${dataFlag(data)}${!isLocal && config ? ' --enable-clusters' : ''}`,
    `gunwale backup restore ${shellWord(path)}${dataFlag(data)}`,
  ];
  process.stdout.write(steps.map((step) => `  ${step}\n`).join(''));
}

export async function restore(path: string, flags: BackupFlags & { cluster?: string }): Promise<void> {
  const { cluster } = flags;
  if (flags.data !== undefined && !existsSync(flags.data))
    throw new UsageError(
      `${flags.data} does not exist: make it with "gunwale backup prepare", and start or deploy it.`,
    );
  const { operator, folder } = connect(flags);
  if (flags.dryRun && (await deploymentInfo(operator)).protocol === undefined)
    throw new UsageError(
      'This server cannot check a restore: upgrade it, or leave out --dry-run. Nothing was changed.',
    );
  if (cluster !== undefined && !(await isBackup(path))) {
    const section = await verifySection(cluster, (await openSnapshot(path, flags)).open);
    return report(await restoreSection(operator, section, section.checksum, flags), flags);
  }
  const keys = await findRootKeys(folder, flags.keyFile);
  const backup = await BackupFile.open(path, keys);
  if (cluster !== undefined) return report(await restoreCluster(operator, backup, cluster, keys, flags), flags, backup);
  const outcome = await restoreDeployment(operator, backup, await verifyBackup(backup), flags);
  report(outcome, flags, backup);
  if ([...outcome.values()].includes('Deleted'))
    throw new UsageError(
      'To bring back a deleted cluster, run "gunwale cluster delete NAME" if it is listed, and then this command with --cluster NAME.',
    );
  requireComplete(backup.manifest, 'The backup lacks some clusters: restore each from another file with --cluster.');
}

function report(outcome: Outcome, { dryRun }: ConfirmFlags, backup?: BackupFile): void {
  for (const [name, result] of outcome) say(`Cluster ${name} ${(dryRun ? PLANS : OUTCOMES)[result]}.`);
  if (backup !== undefined && [...outcome.values()].some((result) => result === 'Restored' || result === 'Recreated'))
    say(
      `Warning: a restore brings back the credentials, keys and permissions of ${backup.manifest.createdAt}. ` +
        'Repeat any revocation or key rotation since then.',
    );
  if (dryRun) say('Nothing was changed.');
}
