/** What a command does before it replaces or deletes something. */
import { createInterface } from 'node:readline/promises';
import type { Command } from 'commander';
import { UsageError } from '../../local/usage.ts';
import { ciVariable } from '../deploy/ci.ts';
import { say } from './output.ts';

export interface ConfirmFlags {
  yes?: boolean | undefined;
  dryRun?: boolean | undefined;
}

/** For a command that has its own `--dry-run`. */
export const withYesFlag = (command: Command): Command =>
  command.option('--yes', 'do not ask for confirmation on a terminal');

export const withConfirmFlags = (command: Command): Command =>
  withYesFlag(command.option('--dry-run', 'say what would be replaced or deleted; nothing is changed'));

/** Some CI systems give a job a terminal at which nobody types. */
export const isInteractive = (): boolean =>
  process.stdin.isTTY === true && process.stderr.isTTY === true && ciVariable(process.env) === undefined;

/**
 * Prints the warnings, each a sentence about a probable mistake, and asks on a terminal whether to go on. A script goes
 * on, and so does a dry run, which the caller ends. Throws UsageError if the user declines.
 */
export async function confirm(warnings: readonly (string | undefined)[], { yes, dryRun }: ConfirmFlags): Promise<void> {
  const given = warnings.filter((warning) => warning !== undefined);
  for (const warning of given) say(`Warning: ${warning}`);
  if (given.length === 0 || yes || dryRun || !isInteractive()) return;
  if (!/^y(es)?$/i.test(await ask('Continue? [y/N] '))) throw new UsageError('Nothing was changed.');
}

/** Asks the user to type `name` before a step that cannot be undone. Throws UsageError if they do not. */
export async function confirmByName(name: string): Promise<void> {
  if (!process.stdin.isTTY)
    throw new UsageError('Nothing was changed. To confirm, run this in a terminal or pass --yes.');
  if ((await ask(`Type ${JSON.stringify(name)} to continue: `)) !== name) throw new UsageError('Nothing was changed.');
}

/** Empty at the end of the input. */
async function ask(question: string): Promise<string> {
  const terminal = createInterface({ input: process.stdin });
  process.stderr.write(question);
  const { value } = await terminal[Symbol.asyncIterator]().next();
  terminal.close();
  return value?.trim() ?? '';
}
