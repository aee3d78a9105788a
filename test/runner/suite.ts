import { join } from 'node:path';
import { CHECKOUT, COMPILE_CACHE, type Command, type ExecuteOptions } from './execute.ts';
import { networkNamespace, type Requirement } from './requirements.ts';
import { type Result, result } from './result.ts';

/** A named command. It fails when its output reports a failure and when it exits with anything but 0. */
export interface Task extends Omit<ExecuteOptions, 'print'> {
  name: string;
  command: Command;
  /** Downloads and builds. They run first, on the host network. */
  prepare?: readonly Command[];
  /** A suite finds on PATH only the programs that these name, and those that tools.ts gives to all. */
  requires?: readonly Requirement[];
  /** Runs in a network namespace where the machine allows one. */
  isolate?: boolean;
  /** The cores that it keeps busy on average. Others run beside it on the rest. Default: it runs alone. */
  cores?: number;
  /** Its temporary folder is in memory, where the machine has room. */
  inMemory?: boolean;
  /** Its output is shown even when it passes. */
  verbose?: boolean;
  /** Reads the result from stdout. Default: the closing lines. */
  parse?: (stdout: string, succeeded: boolean) => Result;
}

/** A task that belongs to a tier. */
export interface Suite extends Task {
  /** What it proves, in one line. */
  description: string;
  /** The areas whose changes select it for `--changed`, besides its own files. `always` is for quick checks. */
  covers: readonly string[] | 'always';
}

/** A suite in a network namespace. */
export function suite(name: string, description: string, covers: Suite['covers'], command: Command): Suite {
  return { name, description, covers, command, isolate: true };
}

/** For a tool whose exit code is its whole result. */
export const oneTest: Task['parse'] = (_, succeeded) => result({ passed: succeeded ? 1 : 0 });

/** For a benchmark: it can fail to run, but its figures pass no test. */
export const measurement: Pick<Task, 'parse' | 'verbose'> = {
  parse: () => result({ notes: ['a measurement, not counted as a test'] }),
  verbose: true,
};

export const mostlyWaiting = (base: Suite): Suite => ({ ...base, cores: 1 / 3 });

/** For a suite that tolerates a busy machine, and keeps this many cores busy. */
export const sharing =
  (cores: number) =>
  (base: Suite): Suite => ({ cores, inMemory: true, ...base, env: { ...COMPILE_CACHE, ...base.env } });

/** For a suite that makes the server dial Service or pod addresses: it must not fall back to the host network. */
export const dialing = (base: Suite): Suite => ({ ...base, requires: [...(base.requires ?? []), networkNamespace] });

/** For a suite with a process per core. It leaves room for one that also waits. */
export const computing = (base: Suite): Suite => ({ ...base, cores: 4 / 3 });

/** Runs a file of the checkout in this Node.js. */
export function node(file: string, ...args: string[]): Command {
  return [process.execPath, join(CHECKOUT, file), ...args];
}

/** Runs projects of vitest.config.ts so that it prints closing lines. A forgotten `.only` is an error. */
export function vitest(projects: string | readonly string[], ...args: string[]): Command {
  const reporters = ['--reporter=dot', `--reporter=${join(import.meta.dirname, 'vitest-reporter.ts')}`];
  return node(
    'node_modules/vitest/vitest.mjs',
    'run',
    ...[projects].flat().map((project) => `--project=${project}`),
    '--allowOnly=false',
    ...reporters,
    ...args,
  );
}

/** Runs a command against a new cluster, started with the given flags. */
export function withCluster(flags: readonly string[], command: Command): Command {
  return node('test/runner/with-cluster.ts', ...flags, '--', ...command);
}

/** The suites with the given names, or all when none is given. Throws for an unknown name. */
export function select(suites: readonly Suite[], names: readonly string[]): Suite[] {
  const known = suites.map(({ name }) => name);
  const unknown = names.filter((name) => !known.includes(name));
  if (unknown.length > 0) throw new Error(`Unknown suite ${unknown.join(', ')}. Choose from: ${known.join(', ')}.`);
  return suites.filter(({ name }) => names.length === 0 || names.includes(name));
}
