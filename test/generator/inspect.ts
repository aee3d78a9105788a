import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Release } from './release.ts';

const MAX_OUTPUT_BYTES = 64 << 20;

/** Runs a command of the Go program in `inspect/`, and returns what it prints. */
export async function inspect<T = unknown>({ programs, module }: Release, ...args: string[]): Promise<T> {
  const { stdout } = await promisify(execFile)(join(programs, 'inspect'), args, {
    cwd: module,
    maxBuffer: MAX_OUTPUT_BYTES,
  });
  return JSON.parse(stdout) as T;
}
