import { randomUUID } from 'node:crypto';
import {
  closeSync,
  constants,
  copyFileSync,
  fsyncSync,
  linkSync,
  openSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { isWindows } from '../../local/platform/system.mjs';
import { say } from './output.ts';

/** Changes when the file is replaced or written. Undefined if there is none. */
export function fileVersion(path: string): string | undefined {
  const stats = statSync(path, { bigint: true, throwIfNoEntry: false });
  return stats && `${stats.ino} ${stats.size} ${stats.mtimeNs}`;
}

/** Gives a file that is about to be replaced by a rename a second name, `PATH.kept-N`, and returns it. */
export function keepFile(path: string): string {
  for (let number = 1; ; number++) {
    const kept = `${path}.kept-${number}`;
    try {
      linkOrCopy(path, kept);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EEXIST') continue;
      throw error;
    }
    say(`The earlier file is kept as ${kept}.`);
    return kept;
  }
}

export const temporaryBeside = (path: string): string => join(dirname(path), `.gunwale-${randomUUID()}.partial`);

/** As {@link keepFile}, but under a given name, whose file it replaces. */
export function keepFileAs(path: string, name: string): void {
  const temporary = temporaryBeside(name);
  try {
    linkOrCopy(path, temporary);
    renameSync(temporary, name);
  } finally {
    rmSync(temporary, { force: true });
  }
}

/** Fails if `to` exists. Some file systems have no hard links. */
function linkOrCopy(from: string, to: string): void {
  try {
    linkSync(from, to);
  } catch {
    copyFileSync(from, to, constants.COPYFILE_EXCL);
    flush(to);
  }
}

/** The copy must be on disk before the original is replaced. Windows flushes only a file that is open for writing. */
function flush(path: string): void {
  const descriptor = openSync(path, isWindows ? 'r+' : 'r');
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
