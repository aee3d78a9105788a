import { execFile } from 'node:child_process';
import type { Command } from '../runner/execute.ts';
import { retry } from '../support/poll.ts';

export interface RunOptions {
  input?: string;
  cwd?: string;
  /** Added to the environment of this process. */
  env?: NodeJS.ProcessEnv;
}

/** Resolves with the command's stdout. Rejects with its stderr. */
export function run([program, ...args]: Command, { input, cwd, env }: RunOptions = {}): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { cwd, env: { ...process.env, ...env }, maxBuffer: 64 * 2 ** 20 };
    const child = execFile(program, args, options, (error, stdout) => (error ? reject(error) : resolve(stdout)));
    // The exit code reports a program that ends without reading its input.
    child.stdin!.on('error', () => {}).end(input);
  });
}

const WAIT_MS = 240_000;

/** Repeats `attempt` until it resolves with anything but `false`. */
export function eventually<T>(what: string, attempt: () => Promise<T | false> | T | false): Promise<T> {
  const checked = async (): Promise<T> => {
    const value = await attempt();
    if (value === false) throw new Error('not yet');
    return value;
  };
  return retry(what, checked, { timeoutMs: WAIT_MS, intervalMs: 500 });
}
