/** Replaces a file only once all of its new content is on disk. */
import { randomUUID } from 'node:crypto';
import { realpathSync, rmSync, statSync } from 'node:fs';
import { constants } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { UsageError } from '../local/usage.ts';

const SIGNALS: readonly NodeJS.Signals[] = ['SIGINT', 'SIGTERM', 'SIGHUP'];

/** Follows a symbolic link, which a rename would replace. */
export function destinationOf(path: string): string {
  const existing = statSync(path, { throwIfNoEntry: false });
  if (path === '-' || existing?.isFile() === false) throw new UsageError(`${path} is not a regular file.`);
  return existing === undefined ? join(realpathSync(dirname(path)), basename(path)) : realpathSync(path);
}

/** Gives `write` an unused path in `folder`, and removes what it leaves there, also after a signal. */
export async function withTemporaryFile<T>(folder: string, write: (temporary: string) => Promise<T>): Promise<T> {
  const temporary = join(folder, `.gunwale-${randomUUID()}.partial`);
  const interrupt = (signal: NodeJS.Signals): void => {
    rmSync(temporary, { force: true });
    process.exit(128 + constants.signals[signal]);
  };
  for (const signal of SIGNALS) process.on(signal, interrupt);
  try {
    return await write(temporary);
  } finally {
    for (const signal of SIGNALS) process.off(signal, interrupt);
    rmSync(temporary, { force: true });
  }
}
