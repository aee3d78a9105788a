import { join } from 'node:path';
import { type Command, succeeds } from './execute.ts';
import { findProgram } from './find-program.ts';

/** Something that a suite cannot run without. */
export interface Requirement {
  name: string;
  /** What it puts on the suite's PATH. */
  programs?: readonly string[];
  met(): boolean;
}

/** The command, run in a network namespace of its own. */
export function isolated(command: Command): Command {
  return ['sh', join(import.meta.dirname, 'network.sh'), ...command];
}

export const networkNamespace: Requirement = {
  name: 'a network namespace (see test/runner/network.sh)',
  programs: ['unshare', 'ip'],
  met: () => succeeds(isolated(['true'])),
};

export function program(name: string): Requirement {
  return { name: `${name} on PATH`, programs: [name], met: () => findProgram(name) !== undefined };
}

export const python: Requirement = {
  name: 'python3 with venv',
  programs: ['python3'],
  met: () => succeeds(['python3', '-c', 'import ensurepip, venv']),
};
