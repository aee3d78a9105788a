/** A test file's suffix names the first tier that runs it. */
import type { Command } from './execute.ts';
import { filesOf, type Project } from './projects.ts';

/** In order: each tier includes the one before. */
export const SUFFIX = { test: '.test.ts', ci: '.scenario.ts', full: '.slow.ts' } as const;

export type Tier = keyof typeof SUFFIX;

/** The long tests of guards, which CI runs in a group of their own. */
export const GUARD_SCENARIOS = `guards${SUFFIX.ci}`;

export const UNIT: readonly Project[] = ['unit', 'unit-isolated'];

export function tierOfFile(file: string): Tier | undefined {
  return (Object.keys(SUFFIX) as Tier[]).find((tier) => file.endsWith(SUFFIX[tier]));
}

/** The files whose paths contain `part`, without those that the other suites run. */
export function testFiles(
  projects: Project | readonly Project[],
  part: string,
  others: readonly { command: Command }[] = [],
): string[] {
  const taken = new Set(others.flatMap(({ command }) => filesRunBy(command)));
  const files = [projects]
    .flat()
    .flatMap(filesOf)
    .filter((file) => file.includes(part) && !taken.has(file));
  // Without any file, vitest would run the whole project.
  if (files.length === 0) throw new Error(`The project ${projects} has no file left whose path contains ${part}.`);
  return files;
}

/** The projects and file filters of a command that `vitest()` made. Undefined for any other command. */
export function selectionOf(command: Command): { projects: Project[]; filters: string[] } | undefined {
  const start = command.findIndex((arg) => arg.endsWith('vitest.mjs'));
  if (start < 0) return undefined;
  const args = command.slice(start + 2);
  return {
    projects: args.flatMap((arg) => (/^--project=(.+)/.exec(arg)?.[1] as Project | undefined) ?? []),
    filters: args.filter((arg) => !arg.startsWith('-')),
  };
}

export function filesRunBy(command: Command): string[] {
  const { projects = [], filters = [] } = selectionOf(command) ?? {};
  return projects.flatMap(filesOf).filter((file) => filters.length === 0 || filters.some((one) => file.includes(one)));
}

/** Up to 0.4.0 a file's suffix was its kind, as in `watches.e2e.ts`. The npm scripts still accept those names. */
export function withoutOldSuffixes(args: readonly string[]): string[] {
  return args.map((arg) => arg.replace(/\.(?:e2e|edge|browser|node)(?:\.ts)?$/, '.'));
}
