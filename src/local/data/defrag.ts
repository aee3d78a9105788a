/** Returns the free pages of a data folder's databases to the file system. workerd reuses them but cannot run VACUUM. */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { UsageError } from '../usage.ts';

/** A start rewrites a database only if this much of it is free, and at least half. */
const WORTHWHILE_BYTES = 8 << 20;

export interface DiskUsage {
  before: number;
  after: number;
}

function fail(error: Error): never {
  throw error;
}

/** The caller holds the folder's lock. An interrupted or failed run leaves every database intact. */
export async function defragment(
  disks: string[],
  which: 'all' | 'mostly-free',
  onError: (error: UsageError) => void = fail,
): Promise<DiskUsage> {
  const usage = { before: 0, after: 0 };
  for (const file of disks.filter((disk) => existsSync(disk)).flatMap(databasesIn)) {
    const size = sizeOf(file);
    const rewrite = which === 'all' || size >= WORTHWHILE_BYTES;
    if (rewrite)
      await vacuum(file, which === 'all' ? 0 : Math.max(WORTHWHILE_BYTES, size / 2)).catch((error: Error) => {
        onError(new UsageError(`${file} was not defragmented and keeps its data: ${error.message}`));
      });
    usage.before += size;
    usage.after += rewrite ? sizeOf(file) : size;
  }
  return usage;
}

/** A failure does not prevent the start. */
export async function defragmentAtStart(disks: string[], say: (line: string) => void): Promise<void> {
  try {
    const usage = await defragment(disks, 'mostly-free', ({ message }) => say(message));
    if (usage.before - usage.after >= WORTHWHILE_BYTES) say(describeUsage(usage));
  } catch (error) {
    say((error as Error).message);
  }
}

export const describeUsage = ({ before, after }: DiskUsage): string =>
  `Defragmented the databases from ${(before / 1e6).toFixed(1)} MB to ${(after / 1e6).toFixed(1)} MB.`;

function databasesIn(disk: string): string[] {
  const names = readdirSync(disk, { recursive: true, encoding: 'utf8' });
  return names.filter((name) => name.endsWith('.sqlite')).map((name) => join(disk, name));
}

function sizeOf(file: string): number {
  return statSync(file).size + (statSync(`${file}-wal`, { throwIfNoEntry: false })?.size ?? 0);
}

async function vacuum(file: string, leastFreeBytes: number): Promise<void> {
  const { DatabaseSync } = await import('node:sqlite');
  const database = new DatabaseSync(file);
  try {
    // Fails if a workerd process still has the file open.
    database.exec('PRAGMA locking_mode = EXCLUSIVE');
    const query = 'SELECT freelist_count * page_size AS free FROM pragma_freelist_count, pragma_page_size';
    if (Number(database.prepare(query).get()?.free) >= leastFreeBytes) database.exec('VACUUM');
  } finally {
    database.close();
  }
}
