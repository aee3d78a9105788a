/** Changes the user's kubeconfig files under the locks that kubectl and kind take. */

import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { UsageError } from '../usage.ts';
import { UserFile } from './user-file.ts';
import { followLinks, userKubeconfigs } from './user-paths.ts';

const LOCK_ATTEMPTS = 30;
const LOCK_RETRY_MS = 100;

export const readUserFiles = (): UserFile[] => userKubeconfigs().map((path) => new UserFile(path));

/** Runs `change` without writing. Returns the files that it changed. */
export function rehearse<T>(change: (files: UserFile[]) => T): { result: T; changed: UserFile[] } {
  const files = readUserFiles();
  const result = change(files);
  const changed = files.filter((file) => file.isChanged);
  for (const file of changed) file.assertWritable();
  return { result, changed };
}

/** Another program may know a linked file by either name. */
const locksOf = (files: UserFile[]): string[] => [
  ...new Set(files.flatMap(({ path }) => [followLinks(`${path}.lock`), `${followLinks(path)}.lock`])),
];

function tryLock(lock: string): boolean {
  mkdirSync(dirname(lock), { recursive: true, mode: 0o700 });
  try {
    writeFileSync(lock, '', { flag: 'wx', mode: 0o600 });
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  }
}

/** `change` runs several times. Only files that it changes are locked, since the others may be in read-only folders. */
export async function changeUserFiles<T>(change: (files: UserFile[]) => T): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    const held: string[] = [];
    let missing: string | undefined;
    try {
      for (const lock of locksOf(rehearse(change).changed)) if (tryLock(lock)) held.push(lock);
      // Again, because a file may have changed before it was locked.
      const { result, changed } = rehearse(change);
      missing = locksOf(changed).find((lock) => !held.includes(lock));
      if (missing === undefined) {
        for (const file of changed) file.save();
        return result;
      }
    } finally {
      for (const lock of held) rmSync(lock, { force: true });
    }
    if (attempt === LOCK_ATTEMPTS)
      throw new UsageError(
        `The kubeconfig is locked, so it is left as it is. If no program is changing it, delete ${missing}.`,
      );
    await sleep(LOCK_RETRY_MS * (0.5 + Math.random()));
  }
}
