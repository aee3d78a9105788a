/** Recomputes a value when the files that it was read from change. */
import { statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type FileVersions, withVersions } from './file-versions.ts';
import { readGiven } from './files.ts';

/** Polling also follows renames and the swapped symbolic links of mounted Secrets. */
const POLL_MS = 500;

export interface Reload<T> {
  /** Reads its files through `readGiven`. An error should name the file at fault. */
  compute(): T | Promise<T>;
  apply(value: T, changed: string[]): Promise<void>;
  say(line: string): void;
}

/** Undefined for a pipe, and for a file that is being replaced. */
function currentText(path: string): string | undefined {
  try {
    return statSync(path).isFile() ? readGiven('file', path) : undefined;
  } catch {
    return undefined;
  }
}

export class FileReloader<T> {
  readonly #reload: Reload<T>;
  #inUse: FileVersions;
  /** The changes at the last poll. */
  #seen = '';
  #lastErrors = new Set<string>();

  /** `inUse`: the files from which the current value was computed. */
  constructor(inUse: FileVersions, reload: Reload<T>) {
    this.#inUse = inUse;
    this.#reload = reload;
  }

  async run(signal: AbortSignal): Promise<void> {
    for (; !signal.aborted; await sleep(POLL_MS, undefined, { ref: false })) await this.poll();
  }

  /** A change counts once two polls agree, so that a file is not read while it is being written. */
  async poll(): Promise<void> {
    const changed: FileVersions = new Map();
    for (const [path, used] of this.#inUse) {
      const text = currentText(path);
      if (text !== undefined && text !== used) changed.set(path, text);
    }
    const before = this.#seen;
    this.#seen = JSON.stringify([...changed]);
    if (this.#seen === before) await this.#attempt(changed);
  }

  /** A file that an error names keeps its previous version, and the others go ahead. The next poll tries it again. */
  async #attempt(changed: FileVersions): Promise<void> {
    const { compute, apply, say } = this.#reload;
    const errors = new Set<string>();
    while (changed.size > 0) {
      const versions = new Map([...this.#inUse, ...changed]);
      try {
        await apply(await withVersions(versions, compute), [...changed.keys()]);
        this.#inUse = versions;
        break;
      } catch (error) {
        const { message } = error as Error;
        const named = [...changed.keys()].filter((path) => message.includes(path));
        const rejected = named.length > 0 ? named : [...changed.keys()];
        errors.add(`Not reloaded, the previous version stays in use: ${rejected.join(', ')}. ${message}`);
        for (const path of rejected) changed.delete(path);
      }
    }
    for (const line of errors) if (!this.#lastErrors.has(line)) say(line);
    this.#lastErrors = errors;
  }
}
