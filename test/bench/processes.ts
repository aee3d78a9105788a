/** Server processes of a benchmark. */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Answer, Sent } from '../e2e/api.ts';

/** A running API server with its storage. */
export interface Server {
  kubeconfig: string;
  pids: number[];
  /** Process ids by what runs in them. */
  roles?: Record<string, number>;
  stop(): Promise<void>;
}

export const bearer = (token: string): Sent => ({ headers: { Authorization: `Bearer ${token}` } });

export function residentMiB({ pids }: Pick<Server, 'pids'>): number {
  const kib = pids.map((pid) => Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]));
  return kib.reduce((sum, each) => sum + each) / 1024;
}

/** CPU time of the main threads so far. */
export function cpuMs({ pids }: Pick<Server, 'pids'>): number {
  return pids.reduce((sum, pid) => sum + Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'utf8'), 10) / 1e6, 0);
}

/** CPU time of all threads so far, in steps of 10 ms. */
export function totalCpuMs({ pids }: Pick<Server, 'pids'>): number {
  const ticksOf = (pid: number): string[] =>
    readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)!.split(' ').slice(11, 13);
  return pids.flatMap(ticksOf).reduce((sum, ticks) => sum + Number(ticks) * 10, 0);
}

const READY_TIMEOUT_MS = 120_000;

/** Processes that run in one folder and end together, at the latest when this one exits. */
export class Processes {
  readonly #folder: string;
  readonly #started: { child: ChildProcess; log: string; closed: Promise<unknown> }[] = [];

  constructor(folder: string) {
    this.#folder = folder;
  }

  get pids(): number[] {
    return this.#started.map(({ child }) => child.pid!);
  }

  start(program: string, args: string[]): void {
    const log = join(this.#folder, `${basename(program)}-${this.#started.length}.log`);
    const output = openSync(log, 'w');
    const child = spawn(program, args, { cwd: this.#folder, stdio: ['ignore', output, output] });
    closeSync(output);
    const kill = (): boolean => child.kill('SIGKILL');
    process.once('exit', kill);
    child.once('close', () => process.off('exit', kill));
    this.#started.push({ child, log, closed: new Promise((resolve) => child.once('close', resolve)) });
  }

  /** Repeats a request until it succeeds. If a process ends or time runs out, stops all and throws with the log. */
  async waitFor(request: () => Promise<Answer>): Promise<Answer> {
    for (const deadline = Date.now() + READY_TIMEOUT_MS; ; await sleep(50)) {
      const result = await request().catch((error: Error) => error);
      if (!(result instanceof Error) && result.code < 300) return result;
      const ended = this.#started.find(({ child }) => child.exitCode !== null || child.signalCode !== null);
      if (ended === undefined && Date.now() < deadline) continue;
      await this.stop();
      const { child, log } = ended ?? this.#started.at(-1)!;
      const reason = result instanceof Error ? result.message : result.text;
      throw new Error(`${child.spawnfile} did not become ready: ${reason}\n${readFileSync(log, 'utf8').slice(-2000)}`);
    }
  }

  /** Their data is disposable, and a graceful shutdown would wait for open connections. */
  async stop(): Promise<void> {
    for (const { child } of this.#started) child.kill('SIGKILL');
    await Promise.all(this.#started.map(({ closed }) => closed));
  }
}
