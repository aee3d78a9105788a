/** Runs the programs of a node, which has no init system. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Rotation, rotatingFile } from '../../local/files/rotating-file.ts';
import { UsageError } from '../../local/usage.ts';
import { say } from '../shared/output.ts';
import { WARNING_PREFIX } from './protocol.ts';

export const LOG_FOLDER = '/var/log/gunwale';
const ROTATION: Rotation = { maxBytes: 8 << 20, maxBackups: 1, maxAgeMs: Infinity, compress: false };
const TAIL_CHARACTERS = 2_000;
const RESTART_MS = 500;
/** A program that exits this often in a row, each time within {@link STABLE_MS}, ends the node. */
const MAX_FAILURES = 5;
const STABLE_MS = 60_000;
/** For each step of the start. An emulated machine needs most of it. */
const STEP_MS = 180_000;
const POLL_MS = 50;

/** Only containerd calls other machines. The rest must not send their calls to the agent through a proxy. */
const LOCAL_ENVIRONMENT: NodeJS.ProcessEnv = { PATH: process.env.PATH };

export const lastLine = (text: string): string => text.trim().split('\n').at(-1)!;

export const warn = (message: string): void => say(WARNING_PREFIX + message);

/** Keeps a program running. Rejects if it keeps failing, and resolves when `signal` has killed it. */
export async function supervise(program: string, args: readonly string[], signal?: AbortSignal): Promise<void> {
  const append = rotatingFile(`${LOG_FOLDER}/${program}.log`, ROTATION);
  const env = program === 'containerd' ? process.env : LOCAL_ENVIRONMENT;
  for (let failures = 1; !signal?.aborted; failures++) {
    const startedAt = performance.now();
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], env });
    const kill = (): boolean => child.kill('SIGKILL');
    signal?.addEventListener('abort', kill);
    let tail = '';
    for (const output of [child.stdout, child.stderr])
      output.on('data', (data: Buffer) => {
        tail = (tail + data).slice(-TAIL_CHARACTERS);
        // A full disk must not end the node.
        append(data).catch(() => undefined);
      });
    await once(child, 'exit').catch(({ message }: Error) => {
      throw new UsageError(`the image cannot run ${program}: ${message}`);
    });
    signal?.removeEventListener('abort', kill);
    if (signal?.aborted) return;
    await sleep(RESTART_MS);
    if (performance.now() - startedAt > STABLE_MS) failures = 1;
    if (failures === MAX_FAILURES) throw new UsageError(`${program} keeps failing: ${lastLine(tail)}`);
    if (failures === 1) warn(`${program} has exited, and starts again: ${lastLine(tail)}`);
  }
}

/** Resolves with the output of a command that ends. */
export function runCommand(program: string, args: readonly string[], input = ''): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = execFile(program, args, { env: LOCAL_ENVIRONMENT }, (error, stdout, stderr) =>
      error ? reject(new UsageError(`${program} failed: ${lastLine(stderr || error.message)}`)) : resolve(stdout),
    );
    child.stdin!.on('error', () => {}).end(input);
  });
}

/** Resolves with the error message of a command, or undefined if it succeeds. */
export const failureOf = (program: string, args: readonly string[], input?: string): Promise<string | undefined> =>
  runCommand(program, args, input).then(
    () => undefined,
    ({ message }: Error) => message,
  );

/** Waits until `obstacle` returns nothing. Throws its last answer at the timeout. */
export async function until(obstacle: () => Promise<string | undefined> | string | undefined): Promise<void> {
  for (const deadline = performance.now() + STEP_MS; ; await sleep(POLL_MS)) {
    const found = await obstacle();
    if (found === undefined) return;
    if (performance.now() > deadline) throw new UsageError(`after ${STEP_MS / 1000} s, ${found}`);
  }
}
