/** Recomputes a value when the files that it was read from change. */
import { statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type FileVersions, withVersions } from './file-versions.ts';
import { readGiven } from './files.ts';

/** Polling also follows renames and the swapped symbolic links of mounted Secrets. */
const POLL_MS = 500;

export interface Reload<T> {
  /** Reads its files through `readGiven`. An error should name the file at fault. */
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

  /** Returns the files that were taken. One that an error names keeps its previous version, and the others go ahead. */
  async reload({ apply, say }: ReloadListener<T>): Promise<string[]> {
    const changed: FileVersions = new Map();
    const reported = new Set<string>();
    const reject = (paths: string[], { message }: Error): void => {
      const line = `Not reloaded, the previous version stays in use: ${paths.join(', ')}. ${message}`;
      const occasion = JSON.stringify([line, ...paths.map((path) => changed.get(path))]);
      if (!this.#reported.has(occasion)) say(line);
      reported.add(occasion);
      for (const path of paths) changed.delete(path);
    };
    for (const [path, used] of this.#inUse) {
      if (this.#reload.fixed.includes(path) || stampOf(path) === undefined) continue;
      try {
        const text = readGiven('file', path);
        if (text !== used) changed.set(path, text);
      } catch (error) {
        reject([path], error as Error);
      }
    }
    while (changed.size > 0) {
      const versions = new Map([...this.#inUse, ...changed]);
      try {
        const value = withVersions(versions, this.#reload.compute);
        await apply(value, this.value);
        [this.value, this.#inUse] = [value, versions];
        break;
      } catch (error) {
        const named = [...changed.keys()].filter((path) => (error as Error).message.includes(path));
        reject(named.length > 0 ? named : [...changed.keys()], error as Error);
      }
    }
    this.#reported = reported;
    return [...changed.keys()];
  }
}
