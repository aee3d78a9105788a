import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Whether a path holds a cluster's keys and data. Folders of the first release lack the `.gitignore` marker. */
export function isDataFolder(path: string): boolean {
  const marker = join(path, '.gitignore');
  if (existsSync(marker) && /^\*$/m.test(readFileSync(marker, 'utf8'))) return true;
  return existsSync(join(path, 'cluster.json')) && existsSync(join(path, 'pki'));
}

/** The data folders below `root`, and symbolic links to data folders. */
export function findDataFolders(root: string): string[] {
  return readdirSync(root, { withFileTypes: true }).flatMap((entry) => {
    if (entry.isFile() || entry.name === 'node_modules' || entry.name === '.git') return [];
    const path = join(root, entry.name);
    if (isDataFolder(path)) return [path];
    return entry.isDirectory() ? findDataFolders(path) : [];
  });
}
