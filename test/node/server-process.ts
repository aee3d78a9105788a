import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { CHECKOUT } from '../runner/execute.ts';
import { eventually } from './run.ts';

/** `npm start` or `npm run edge`, which can be stopped and started again. */
export class ServerProcess {
  readonly #args: string[];
  readonly #log: string;
  readonly #env: NodeJS.ProcessEnv;
  #child: ChildProcess | undefined;
  #starts = 0;

  /** `args` are those of Node.js. `env` is added to the environment of this process. */
  constructor(args: string[], log: string, env: NodeJS.ProcessEnv = {}) {
    this.#args = args;
    this.#log = log;
    this.#env = env;
  }

  get pid(): number {
    return this.#child!.pid!;
  }

  async start(): Promise<void> {
    const output = openSync(this.#log, 'a');
    const child = spawn(process.execPath, this.#args, {
      cwd: CHECKOUT,
      env: { ...process.env, ...this.#env },
      stdio: ['ignore', output, output],
    });
    closeSync(output);
    const end = (): boolean => child.kill();
    process.once('exit', end);
    child.once('exit', () => process.off('exit', end));
    this.#child = child;
    const log = (): string => readFileSync(this.#log, 'utf8');
    const isReady = (): boolean => (log().match(/^Ready/gm)?.length ?? 0) > this.#starts;
    await eventually('the server', () => isReady() || child.exitCode !== null);
    if (!isReady()) throw new Error(`The server did not start:\n${log()}`);
    this.#starts++;
  }

  async stop(): Promise<void> {
    if (this.#child?.kill()) await once(this.#child, 'exit');
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}
