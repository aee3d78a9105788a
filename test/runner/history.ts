/** The result and duration of every suite that this machine has run, by commit. */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { appendFileSync, existsSync, lstatSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Result } from './result.ts';

export interface Run {
  suite: string;
  /** See {@link codeVersion}. Absent if git does not know the checkout, or if it changed during the run. */
  code?: string;
  endedAt: string;
  seconds: number;
  result: Result;
}

/** The commit, followed by a digest of any uncommitted changes. Undefined outside a git repository. */
export function codeVersion(checkout: string): string | undefined {
  const git = (...args: string[]): string | undefined => {
    const { status, stdout } = spawnSync('git', args, { cwd: checkout, encoding: 'utf8', maxBuffer: Infinity });
    return status === 0 ? stdout : undefined;
  };
  const commit = git('rev-parse', '--verify', 'HEAD')?.trim();
  const changed = git('diff', 'HEAD', '--name-only', '--no-renames', '--relative', '-z');
  const added = git('ls-files', '--others', '--exclude-standard', '-z');
  if (commit === undefined || changed === undefined || added === undefined) return undefined;
  const files = (changed + added).split('\0').filter(Boolean).sort();
  if (files.length === 0) return commit;
  const digest = createHash('sha256');
  for (const file of files) {
    const path = join(checkout, file);
    const content = lstatSync(path, { throwIfNoEntry: false })?.isFile() ? readFileSync(path) : undefined;
    digest.update(`${file}\0${content?.length}\0`).update(content ?? '');
  }
  return `${commit}+${digest.digest('hex').slice(0, 12)}`;
}

/** A file with one line of JSON per run. Appending loses no earlier result to a kill or to a second runner. */
export class History {
  readonly #file: string;
  readonly #version: () => string | undefined;

  constructor(file: string, version: () => string | undefined) {
    this.#file = file;
    this.#version = version;
  }

  /** Oldest first. */
  runs(): Run[] {
    if (!existsSync(this.#file)) return [];
    return readFileSync(this.#file, 'utf8').split('\n').flatMap(parseRun);
  }

  /** The last run of each suite on the code as it is now. */
  current(): Map<string, Run> {
    const version = this.#version();
    const runs = this.runs().filter(({ code }) => code !== undefined && code === version);
    return new Map(runs.map((run) => [run.suite, run]));
  }

  /** Call it when a suite starts, and its result when the suite has ended. */
  begin(suite: string): (result: Result, seconds: number) => void {
    const before = this.#version();
    return (result, seconds) => {
      const code = this.#version() === before ? before : undefined;
      const run: Run = { suite, code, endedAt: new Date().toISOString(), seconds, result };
      try {
        mkdirSync(dirname(this.#file), { recursive: true });
        // The line break comes first, so that it also ends a line that a full disk cut short.
        appendFileSync(this.#file, `\n${JSON.stringify(run)}`);
      } catch (error) {
        console.error(`The result of ${suite} is not recorded: ${(error as Error).message}`);
      }
    };
  }
}

function parseRun(line: string): Run[] {
  try {
    return [JSON.parse(line) as Run];
  } catch {
    return [];
  }
}
