/** The protocol between an action and GitHub's runner. `@actions/core` is not an option: nothing is installed yet. */
import { randomUUID } from 'node:crypto';
import { appendFileSync } from 'node:fs';

/** What the main step leaves for the post step. */
type StateName = 'folder' | 'pid' | 'cluster' | 'published';

export function runnerVariable(name: string): string {
  const value = process.env[name];
  if (!value) throw new Error(`${name} is not set. This script runs only as a GitHub Action.`);
  return value;
}

export const input = (name: string): string => process.env[`INPUT_${name.toUpperCase()}`]?.trim() ?? '';
export const savedState = (name: StateName): string => process.env[`STATE_${name}`] ?? '';

/** No value can contain the random delimiter, so none can add an entry. */
function append(file: string, name: string, value: string): void {
  const delimiter = randomUUID();
  appendFileSync(runnerVariable(file), `${name}<<${delimiter}\n${value}\n${delimiter}\n`);
}

export const saveState = (name: StateName, value: string): void => append('GITHUB_STATE', name, value);
export const setOutput = (name: string, value: string): void => append('GITHUB_OUTPUT', name, value);
export const exportVariable = (name: string, value: string): void => append('GITHUB_ENV', name, value);
export const addPath = (folder: string): void => appendFileSync(runnerVariable('GITHUB_PATH'), `${folder}\n`);

/** Prints text in which the runner ignores workflow commands. */
export function log(text: string): void {
  if (text.trim() === '') return;
  const token = randomUUID();
  process.stdout.write(`::stop-commands::${token}\n${text.trimEnd()}\n::${token}::\n`);
}

export function annotate(level: 'warning' | 'error', message: string): void {
  process.stdout.write(`::${level}::${message.trim().replace(/[%\r\n]/g, encodeURIComponent)}\n`);
}

/** Runs a step, and reports its failure as an annotation. */
export async function runStep(step: () => Promise<void>): Promise<void> {
  try {
    await step();
  } catch (error) {
    annotate('error', (error as Error).message);
    process.exitCode = 1;
  }
}
