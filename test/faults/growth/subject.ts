/** The process under test, as the search sees it. It is started again whenever it hangs or runs out of memory. */
import { type ChildProcess, fork } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative, resolve } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { NO_FAST_API_CALLS } from '../../support/v8-flags.ts';
import type { Command, Cost, Facts, Labels, Mode, Step } from './protocol.ts';

const HERE = import.meta.dirname;
export const OWN_CHECKOUT: string = join(HERE, '../../..');
export const WITH_CONTROLLERS: string = join(HERE, 'child/controllers.ts');
const HEAP_MIB = 1024;
/** The process is replaced when this much remains after a trial. */
const STALE_BYTES = 500 << 20;
/** One thread does all the work, so that the process's CPU time is that of the request. */
const V8_FLAGS = [
  '--expose-gc',
  '--single-threaded-gc',
  '--no-incremental-marking',
  '--max-semi-space-size=8',
  `--max-old-space-size=${HEAP_MIB}`,
  NO_FAST_API_CALLS,
];

/** Where a file is in the layouts of the releases. */
const releasedPaths = (path: string): string[] => [
  path.replace('src/management/', 'src/apiserver/management/'),
  path.replace(/^src\/(machinery|apiserver)\//, 'src/').replace('support/snapshots.ts', 'snapshots/support.ts'),
];

/** Takes the product and its test support from `checkout`. */
const redirect = (checkout: string): Plugin => ({
  name: 'checkout',
  setup(bundler) {
    bundler.onResolve({ filter: /^vitest$/ }, () => ({ path: import.meta.resolve('vitest'), external: true }));
    bundler.onResolve({ filter: /^\.\./ }, ({ importer, resolveDir, path: specifier }) => {
      const file = resolve(resolveDir, specifier);
      if (!importer.startsWith(HERE) || file.startsWith(HERE)) return undefined;
      const path = relative(OWN_CHECKOUT, file);
      const candidates = [path, ...releasedPaths(path.replace('codec/protobuf/', 'codec/'))].map((one) =>
        join(checkout, one),
      );
      const there = candidates.find((one) => existsSync(one)) ?? candidates[0]!;
      // Older commits do not freeze the prototypes.
      return file.endsWith('freeze-prototypes.ts') && !existsSync(there)
        ? { path: 'data:text/javascript,', external: true }
        : { path: there };
    });
  },
});

/** The process ended while it ran a command. */
class Ended extends Error {}

export class Subject implements Disposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'gunwale-growth-'));
  readonly #bundle = join(this.#folder, 'target.mjs');
  #child: ChildProcess | undefined;
  #output = '';
  #errors = '';

  /** `entry` is a module that calls `serve`. */
  static async build(checkout: string = OWN_CHECKOUT, entry: string = join(HERE, 'child/server.ts')): Promise<Subject> {
    const subject = new Subject();
    await build({
      entryPoints: [entry],
      outfile: subject.#bundle,
      absWorkingDir: checkout,
      bundle: true,
      platform: 'node',
      format: 'esm',
      external: ['cloudflare:*'],
      banner: { js: "import { createRequire as _r } from 'node:module'; const require = _r(import.meta.url);" },
      plugins: [redirect(checkout)],
      logLevel: 'error',
    });
    return subject;
  }

  /** Runs steps until one that is needed fails, then undoes their writes. A step that is stopped has status 0. */
  async trial(steps: readonly Step[], stopAfterMs: number, lastMode: Mode = 'screen'): Promise<Cost[]> {
    const costs: Cost[] = [];
    for (const step of steps) {
      const mode = step === steps.at(-1) ? lastMode : 'screen';
      const cost = await this.#step({ type: 'step', step, mode, stopAfterMs });
      costs.push(cost);
      if (cost.isUnfinished) this.#stop();
      if (cost.status === 0 || cost.isUnfinished) return costs;
      if (cost.status >= 300 && !step.optional) break;
    }
    if ((await this.#send<number>({ type: 'reset' })) > STALE_BYTES) this.#stop();
    return costs;
  }

  calibrate(): Promise<number> {
    return this.#send({ type: 'calibrate' });
  }

  facts(): Promise<Facts> {
    return this.#send({ type: 'facts' });
  }

  selectedLabels(): Promise<Labels> {
    return this.#send({ type: 'selectedLabels' });
  }

  [Symbol.dispose](): void {
    this.#stop();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #step(command: Command & { type: 'step' }): Promise<Cost> {
    await this.#start();
    try {
      return await this.#send<Cost>(command);
    } catch (error) {
      if (!(error instanceof Ended)) throw error;
      if (/out of memory|invalid size/i.test(this.#errors)) return { status: 0, cpuMs: 0, bytes: HEAP_MIB << 20 };
      if (error.cause !== 'SIGKILL') throw error;
      return { status: 0, cpuMs: command.stopAfterMs, bytes: 0, hotSpot: this.#output };
    }
  }

  async #start(): Promise<ChildProcess> {
    if (this.#child !== undefined) return this.#child;
    const child = fork(this.#bundle, [join(HERE, 'child/watchdog.ts')], {
      execArgv: V8_FLAGS,
      serialization: 'advanced',
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    [this.#child, this.#output, this.#errors] = [child, '', ''];
    child.stdout!.on('data', (chunk: Buffer) => (this.#output += chunk));
    child.stderr!.on('data', (chunk: Buffer) => (this.#errors += chunk));
    await this.#reply(child);
    return child;
  }

  #stop(): void {
    this.#child?.kill('SIGKILL');
    this.#child = undefined;
  }

  async #send<T>(command: Command): Promise<T> {
    const child = await this.#start();
    child.send(command);
    return this.#reply(child);
  }

  #reply<T>(child: ChildProcess): Promise<T> {
    return new Promise((done, fail) => {
      const onClose = (_: number, signal: string): void => {
        this.#child = undefined;
        fail(new Ended(`the process under test ended: ${this.#errors.slice(-2000)}`, { cause: signal }));
      };
      child.once('close', onClose);
      child.once('message', ({ value, error }: { value: T; error?: string }) => {
        child.off('close', onClose);
        if (error === undefined) done(value);
        else fail(new Error(error));
      });
    });
  }
}
