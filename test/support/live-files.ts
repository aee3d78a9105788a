import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The files below a running server's folder, except journals that SQLite deletes meanwhile. */
export function readLiveFiles(folder: string): { name: string; bytes: Buffer }[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .flatMap(({ parentPath, name }) => {
      try {
        return [{ name, bytes: readFileSync(join(parentPath, name)) }];
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'ENOENT' && /-(journal|wal|shm)$/.test(name)) return [];
        throw error;
      }
    });
}
