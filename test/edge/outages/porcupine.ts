import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { CHECKOUT, type Command } from '../../runner/execute.ts';

const PROGRAM = join(CHECKOUT, 'node_modules/.cache/gunwale-porcupine');

export const buildPorcupine: Command = [
  'go',
  'build',
  '-C',
  join(import.meta.dirname, 'porcupine'),
  '-buildvcs=false',
  '-o',
  PROGRAM,
  '.',
];

/** `Ok`, `Illegal`, or `Unknown` if the search ran out of time. */
export const verdictOn = (operations: readonly object[]): string =>
  execFileSync(PROGRAM, { input: JSON.stringify(operations), encoding: 'utf8' });
