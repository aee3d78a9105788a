/** Lets a computation that reads files run again with chosen versions of them. */
import { AsyncLocalStorage } from 'node:async_hooks';

/** Text by path. */
export type FileVersions = Map<string, string>;

const active = new AsyncLocalStorage<FileVersions>();

/** Within `compute`, files in `versions` are not read again, and others are added to it. */
export const withVersions = <T>(versions: FileVersions, compute: () => T): T => active.run(versions, compute);

export function versionOf(path: string, read: () => string): string {
  const versions = active.getStore();
  const text = versions?.get(path) ?? read();
  versions?.set(path, text);
  return text;
}
