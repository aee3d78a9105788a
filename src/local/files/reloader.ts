/** Recomputes a value when the files that it was read from change. */
import { statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { readGiven } from './files.ts';
import { type FileVersions, withVersions } from './versions.ts';

/** Polling also follows renames and the swapped symbolic links of mounted Secrets. */
const POLL_MS = 500;

export interface Reload<T> {
  /** Reads its files through `readGiven`. */
  compute(): T;
  /** Files that keep their first version. */
  fixed: readonly unknown[];
}

export interface ReloadListener<T> {
  apply(value: T, previous: T): Promise<void>;
  say(line: string): void;
}

/** Changes with the file. Undefined for a pipe, which cannot be read again. */
function stampOf(path: string): string | undefined {
  try {
    const stats = statSync(path);
    return stats.isFile() ? [stats.ino, stats.size, stats.mtimeMs, stats.ctimeMs].join() : undefined;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code;
  }
}

/** All files, then each alone, then pairs, because a certificate is only valid with its key. */
function groupsToTry(paths: string[]): string[][] {
  const pairs = paths.flatMap((first, index) => paths.slice(index + 1).map((second) => [first, second]));
  const smaller = [...paths.map((path) => [path]), ...pairs].filter((group) => group.length < paths.length);
  return paths.length === 0 ? [] : [paths, ...smaller];
}

export class FileReloader<T> {
  value: T;
  readonly #reload: Reload<T>;
  #inUse: FileVersions = new Map();
  /** The files' stamps at the last poll, and at the last attempt. */
  #seen = '';
  #attempted = '';
  /** The errors of the last attempt, each with the versions that caused it. */
  #reported = new Set<string>();

  /** Throws what `compute` throws. */
  constructor(reload: Reload<T>) {
    this.#reload = reload;
    this.value = withVersions(this.#inUse, reload.compute);
  }

  async watch(listener: ReloadListener<T>, signal: AbortSignal): Promise<void> {
    for (; !signal.aborted; await sleep(POLL_MS, undefined, { ref: false })) await this.poll(listener);
  }

  /** A change counts once two polls agree, so that a file is not read while it is being written. */
  async poll(listener: ReloadListener<T>): Promise<void> {
    const before = this.#seen;
    this.#seen = JSON.stringify([...this.#inUse.keys()].map(stampOf));
    if (this.#seen !== before || this.#seen === this.#attempted) return;
    this.#attempted = this.#seen;
    const reloaded = await this.reload(listener);
    if (reloaded.length > 0) listener.say(`Reloaded ${reloaded.join(', ')}.`);
  }

  /** Returns the files that were taken. An invalid one keeps its previous version, and the others go ahead. */
  async reload({ apply, say }: ReloadListener<T>): Promise<string[]> {
    const changed: FileVersions = new Map();
    const errors = new Map<string, Error>();
    for (const [path, used] of this.#inUse) {
      if (this.#reload.fixed.includes(path) || stampOf(path) === undefined) continue;
      try {
        const text = readGiven('file', path);
        if (text !== used) changed.set(path, text);
      } catch (error) {
        errors.set(path, error as Error);
      }
    }
    const taken: string[] = [];
    for (const group of groupsToTry([...changed.keys()])) {
      if (group.some((path) => taken.includes(path))) continue;
      const versions = new Map([...this.#inUse, ...[...changed].filter(([path]) => group.includes(path))]);
      try {
        const value = withVersions(versions, this.#reload.compute);
        await apply(value, this.value);
        [this.value, this.#inUse] = [value, versions];
        taken.push(...group);
        for (const path of group) errors.delete(path);
      } catch (error) {
        if (group.length === 1) errors.set(group[0]!, error as Error);
      }
    }
    const reported = new Set<string>();
    for (const [path, { message }] of errors) {
      const line = `Not reloaded, the previous version stays in use: ${path}. ${message}`;
      const occasion = JSON.stringify([line, changed.get(path)]);
      if (!this.#reported.has(occasion)) say(line);
      reported.add(occasion);
    }
    this.#reported = reported;
    return taken;
  }
}
