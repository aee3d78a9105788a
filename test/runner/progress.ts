/** Shows which suites are running, and what took longest when a tier is over its budget. */
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Names the file to which vitest-reporter.ts appends a line for each test file that has ended. */
export const TIMINGS_VARIABLE = 'GUNWALE_TEST_TIMINGS';

export interface FileTiming {
  file: string;
  seconds: number;
  /** How many files the suite has. */
  total: number;
}

const SLOWEST = 10;

export class Progress implements Disposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'gunwale-timings-'));
  readonly #started = performance.now();
  readonly #logs = new Map<string, string>();
  readonly #running = new Set<string>();

  /** Returns the variables to add to the suite's environment. */
  begin(suite: string): NodeJS.ProcessEnv {
    const log = join(this.#folder, String(this.#logs.size));
    this.#logs.set(suite, log);
    this.#running.add(suite);
    return { [TIMINGS_VARIABLE]: log };
  }

  end(suite: string): void {
    this.#running.delete(suite);
  }

  status(): string {
    const suites = [...this.#running].map((suite) => {
      const timings = this.#timings(suite);
      return timings[0] === undefined ? suite : `${suite} (${timings.length} of ${timings[0].total} files)`;
    });
    return `... ${this.#seconds} s, running ${suites.join(', ')}\n`;
  }

  /** The machine may be slow or busy, so exceeding the budget is no failure. */
  summary(budgetSeconds: number): string {
    if (this.#seconds <= budgetSeconds) return `Took ${this.#seconds} s, of a budget of ${budgetSeconds} s.\n`;
    const timings = [...this.#logs.keys()].flatMap((suite) => this.#timings(suite));
    const slowest = timings.sort((a, b) => b.seconds - a.seconds).slice(0, SLOWEST);
    const rows = slowest.map(({ file, seconds }) => `${seconds.toFixed(1).padStart(8)} s  ${file}\n`);
    return `Took ${this.#seconds} s, over the budget of ${budgetSeconds} s. The slowest files:\n${rows.join('')}`;
  }

  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }

  get #seconds(): number {
    return Math.ceil((performance.now() - this.#started) / 1000);
  }

  #timings(suite: string): FileTiming[] {
    const log = this.#logs.get(suite)!;
    // The last line is empty, or still being written.
    const lines = existsSync(log) ? readFileSync(log, 'utf8').split('\n').slice(0, -1) : [];
    return lines.map((line) => JSON.parse(line));
  }
}
