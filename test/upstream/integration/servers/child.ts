/** Programs that run beside the tests. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { BINARIES } from '../../../reference/release.ts';
import { CHECKOUT, type Command } from '../../../runner/execute.ts';

export interface Child {
  /** The end of what it has printed. */
  output(): string;
  lastLine(): string;
  isRunning(): boolean;
  exitCode: Promise<number | null>;
  stop(signal?: NodeJS.Signals): Promise<void>;
}

const GRACE_MS = 15_000;
const running = new Map<ChildProcess, Child>();

process.on('exit', () => {
  for (const child of running.keys()) child.kill('SIGTERM');
});

function launch([program, ...args]: Command, log: string): Child {
  const spawned = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [spawned.stdout, spawned.stderr])
    stream.on('data', (chunk: Buffer) => {
      output = (output + chunk).slice(-20_000);
      appendFileSync(log, chunk);
    });
  const child: Child = {
    output: () => output,
    lastLine: () => output.trim().split('\n').at(-1)!,
    isRunning: () => running.has(spawned),
    exitCode: once(spawned, 'close').then(() => {
      running.delete(spawned);
      return spawned.exitCode;
    }),
    async stop(signal = 'SIGTERM') {
      spawned.kill(signal);
      const timer = setTimeout(() => spawned.kill('SIGKILL'), GRACE_MS);
      await child.exitCode;
      clearTimeout(timer);
    },
  };
  running.set(spawned, child);
  return child;
}

/** Runs the bundle as it is, without checking that it is up to date. */
export const launchGunwale = (args: readonly string[], log: string): Child =>
  launch([process.execPath, join(CHECKOUT, 'build/local.mjs'), ...args], log);

export const launchReference = (name: string, args: readonly string[], log: string): Child =>
  launch([join(BINARIES, name), ...args], log);

export async function stopAll(): Promise<void> {
  await Promise.all([...running.values()].map((child) => child.stop()));
}
