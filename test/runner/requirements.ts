import { join } from 'node:path';
import { type Command, succeeds } from './execute.ts';

/** Something that a suite cannot run without. */
export interface Requirement {
  name: string;
  met(): boolean;
}

/** The command, run in a network namespace of its own. */
export function isolated(command: Command): Command {
  return ['sh', join(import.meta.dirname, 'network.sh'), ...command];
}

export const networkNamespace: Requirement = {
  name: 'a network namespace (see test/runner/network.sh)',
  met: () => succeeds(isolated(['true'])),
};

export function program(name: string): Requirement {
  return { name: `${name} on PATH`, met: () => succeeds(['sh', '-c', 'command -v "$1"', 'sh', name]) };
}

export const python: Requirement = {
  name: 'python3 with venv',
  met: () => succeeds(['python3', '-c', 'import ensurepip, venv']),
};
