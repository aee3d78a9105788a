/** The backup before a deletion. */
import { statSync } from 'node:fs';
import { UsageError } from '../../local/usage.ts';
import { REQUEST_MS, writeBackup } from '../backup/actions.ts';
import { BackupEncoder, BackupFile, isBackup } from '../backup/file.ts';
import { rootKeysByFingerprint } from '../backup/keys.ts';
import { verifyBackup } from '../backup/verify.ts';
import { say } from '../shared/output.ts';
import { destinationOf } from '../snapshot/save.ts';
import type { Access } from './access.ts';

export const defaultBackupFile = (name: string): string =>
  `${name}-${new Date().toISOString().slice(0, 19).replaceAll(':', '')}Z.backup`;

/** Throws unless the file is new, empty or an earlier backup. A slip must not replace the root key. */
export async function checkBackupFile(path: string): Promise<void> {
  if (path === '') throw new UsageError('--backup needs the name of a file.');
  const existing = statSync(destinationOf(path), { throwIfNoEntry: false });
  if (existing?.size && !(await isBackup(path)))
    throw new UsageError(`${path} exists and is not a backup: choose another file.`);
}

/** Returns only if the file on disk can restore every cluster. */
export async function saveVerified(path: string, { operator, rootKey }: Access): Promise<void> {
  try {
    const keys = await rootKeysByFingerprint([rootKey]);
    const encoder = new BackupEncoder(rootKey, undefined);
    await writeBackup(path, operator.withTimeout(REQUEST_MS), encoder, { keys, yes: true });
    const clusters = await verifyBackup(await BackupFile.open(path, keys));
    say(`Verified the ${clusters.length} clusters in ${path}.`);
  } catch (error) {
    throw new UsageError(
      `${(error as Error).message}\nThe backup failed, so nothing was deleted. Try again, or pass --no-backup in place of --backup.`,
    );
  }
}
