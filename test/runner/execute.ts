import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

export const CHECKOUT = join(import.meta.dirname, '../..');

/** With this variable, Node.js processes share the code that they have stripped of types and compiled. */
export const COMPILE_CACHE: NodeJS.ProcessEnv = {
  NODE_COMPILE_CACHE: join(CHECKOUT, 'node_modules/.cache/gunwale/node'),
};

/** A program and its arguments. No shell interprets them. */
export type Command = readonly [program: string, ...args: string[]];

export interface ExecuteOptions {
  /** Default: the checkout. */
  cwd?: string;
  /** Added to the environment of this process. */
  env?: NodeJS.ProcessEnv;
  /** Ends a program that hangs. */
  timeoutSeconds?: number;
  /** Receives the program's output in place of this process's stdout and stderr. */
  print?: (text: string) => void;
}

export interface Execution {
  stdout: string;
  /** Why the program did not succeed; undefined for exit code 0. */
  error: string | undefined;
}

const GRACE_MS = 10_000;
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

const running = new Set<ChildProcess>();

function interrupt(): never {
  for (const child of running) signalGroup(child, 'SIGTERM');
  process.exit(130);
}

/** Passes signals on to the child's group until the returned function is called. */
function forwardSignals(child: ChildProcess): () => void {
  if (running.size === 0) for (const signal of SIGNALS) process.on(signal, interrupt);
  running.add(child);
  return () => {
    running.delete(child);
    if (running.size === 0) for (const signal of SIGNALS) process.off(signal, interrupt);
  };
}

/** Whether a command exits with 0. Prints nothing. */
export function succeeds([program, ...args]: Command): boolean {
  return spawnSync(program, args, { stdio: 'ignore' }).status === 0;
}

/** Runs a command in its own process group, and ends whatever it leaves running there. Never rejects. */
export async function execute([program, ...args]: Command, options: ExecuteOptions = {}): Promise<Execution> {
  const { cwd = CHECKOUT, env, timeoutSeconds, print } = options;
  const child = spawn(program, args, {
    cwd,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
  });
  let stdout = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text));
  child.stdout.on('data', print ?? ((text: string) => process.stdout.write(text)));
  child.stderr.setEncoding('utf8').on('data', print ?? ((text: string) => process.stderr.write(text)));
  const closed = new Promise((resolve) => child.on('close', resolve));
  const stopForwarding = forwardSignals(child);
  const error = await exitError(child, timeoutSeconds);
  signalGroup(child, 'SIGTERM');
  await Promise.race([closed, sleep(GRACE_MS, undefined, { ref: false })]);
  signalGroup(child, 'SIGKILL');
  stopForwarding();
  child.stdout.destroy();
  child.stderr.destroy();
  return { stdout, error };
}

async function exitError(child: ChildProcess, timeoutSeconds: number | undefined): Promise<string | undefined> {
  const timeout = timeoutSeconds === undefined ? undefined : AbortSignal.timeout(timeoutSeconds * 1000);
  try {
    const [code, signal] = await once(child, 'exit', { signal: timeout });
    if (code === 0) return undefined;
    return signal === null ? `exit code ${code}` : `ended by ${signal}`;
  } catch (error) {
    return timeout?.aborted ? `timed out after ${timeoutSeconds} s` : (error as Error).message;
  }
}

function signalGroup({ pid }: ChildProcess, signal: NodeJS.Signals): void {
  try {
    if (pid !== undefined) process.kill(-pid, signal);
  } catch {
    // Every process of the group has exited.
  }
}
