import { accessSync, constants, statSync } from 'node:fs';
import { delimiter, resolve } from 'node:path';

/** The folders on PATH, without those that npm adds for a script. */
export const machineFolders = (): string[] =>
  (process.env.PATH ?? '').split(delimiter).filter((folder) => folder !== '' && !folder.includes('node_modules/.bin'));

/** The absolute path of the first program with this name. */
export function findProgram(name: string, folders: readonly string[] = machineFolders()): string | undefined {
  return folders
    .map((folder) => resolve(folder, process.platform === 'win32' ? `${name}.exe` : name))
    .find(isExecutable);
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
