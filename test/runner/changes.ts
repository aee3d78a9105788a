/** Selects the suites that a change touches, for `--changed`. */
import { spawnSync } from 'node:child_process';
import { readFileSync, statSync } from 'node:fs';
import { join, posix, relative } from 'node:path';
import { CHECKED_ALWAYS, SHARED } from './areas.ts';
import { CHECKOUT } from './execute.ts';
import type { Suite } from './suite.ts';
import { filesRunBy, tierOfFile } from './test-files.ts';

/** The files that differ from the last commit that HEAD shares with `ref`, whether committed or not. */
export function changedFiles(checkout: string, ref: string): string[] {
  const git = (...args: string[]): string => {
    const { status, stdout, stderr, error } = spawnSync('git', args, {
      cwd: checkout,
      encoding: 'utf8',
      maxBuffer: Infinity,
    });
    if (status === 0) return stdout;
    throw new Error(`--changed cannot compare with ${ref}: ${error?.message ?? (stderr.trim() || 'no common commit')}`);
  };
  const base = git('merge-base', '--end-of-options', ref, 'HEAD').trim();
  const changed = git('diff', base, '--name-only', '--no-renames', '--relative', '-z');
  return (changed + git('ls-files', '--others', '--exclude-standard', '-z')).split('\0').filter(Boolean).sort();
}

export const isWithin = (file: string, area: string): boolean => file === area || file.startsWith(`${area}/`);

const RELATIVE_IMPORT = /\b(?:from |import |import\()'(\.\.?\/[^']+)'/g;

/** Knows which suites claim a file: by their `covers`, and below `test/` also by the files that they load. */
export class Claims {
  readonly #suites: readonly Suite[];
  readonly #imports = new Map<string, string[]>();
  #byFolder: Map<string, Set<Suite>> | undefined;

  /** Takes the suites of all tiers, so that a file is not unclaimed only because its suite is in another tier. */
  constructor(suites: readonly Suite[]) {
    this.#suites = suites;
  }

  /** Undefined if nothing claims the file. A suite that runs for every change claims no source file. */
  of(file: string): readonly Suite[] | undefined {
    const isIn = (areas: readonly string[]): boolean => areas.some((area) => isWithin(file, area));
    if (isIn(CHECKED_ALWAYS) || file.endsWith('/README.md')) return [];
    if (isIn(SHARED)) return this.#suites;
    // No other file depends on a test file, so one that was deleted selects nothing.
    if (isWithin(file, 'test') && tierOfFile(file) !== undefined)
      return this.#suites.filter(({ command }) => filesRunBy(command).includes(file));
    const covering = this.#suites.filter(({ covers }) => covers !== 'always' && isIn(covers));
    const claiming = [...covering, ...(isWithin(file, 'test') ? this.#loadingNear(file) : [])];
    return claiming.length > 0 ? claiming : undefined;
  }

  /** Data and programs are opened by path, so a suite claims all below each folder from which it loads a file. */
  *#loadingNear(file: string): Iterable<Suite> {
    this.#byFolder ??= this.#index();
    for (let folder = posix.dirname(file); folder.startsWith('test/'); folder = posix.dirname(folder))
      yield* this.#byFolder.get(folder) ?? [];
  }

  #index(): Map<string, Set<Suite>> {
    const byFolder = new Map<string, Set<Suite>>();
    for (const suite of this.#suites) {
      const { command, prepare = [], cwd = CHECKOUT } = suite;
      const named = [...command, ...prepare.flat(), join(cwd, '*')]
        .filter((arg) => arg.startsWith(CHECKOUT))
        .map((path) => relative(CHECKOUT, path).replaceAll('\\', '/'));
      const loaded = new Set([...named.filter((file) => isWithin(file, 'test')), ...filesRunBy(command)]);
      // The loop also visits what it adds.
      for (const file of loaded) for (const imported of this.#importsOf(file)) loaded.add(imported);
      for (const folder of [...loaded].map((file) => posix.dirname(file)))
        byFolder.set(folder, (byFolder.get(folder) ?? new Set<Suite>()).add(suite));
    }
    return byFolder;
  }

  #importsOf(file: string): string[] {
    const cached = this.#imports.get(file);
    if (cached !== undefined) return cached;
    const path = join(CHECKOUT, file);
    const text = statSync(path, { throwIfNoEntry: false })?.isFile() ? readFileSync(path, 'utf8') : '';
    const imports = [...text.matchAll(RELATIVE_IMPORT)]
      .map((match) => posix.join(posix.dirname(file), match[1]!))
      .filter((imported) => isWithin(imported, 'test'));
    this.#imports.set(file, imports);
    return imports;
  }
}

/** The candidates that the files touch. A file that nothing claims selects them all. */
export function touchedSuites(
  candidates: readonly Suite[],
  claims: Claims,
  files: readonly string[],
): { suites: Suite[]; unclaimed: string[] } {
  const claimed = files.map((file) => claims.of(file));
  const unclaimed = files.filter((_, index) => claimed[index] === undefined);
  const names = new Set(claimed.flatMap((suites = []) => suites.map(({ name }) => name)));
  const suites = candidates.filter(
    ({ name, covers }) => unclaimed.length > 0 || covers === 'always' || names.has(name),
  );
  return { suites, unclaimed };
}
