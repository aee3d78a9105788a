import { finish, result } from '../runner/result.ts';

/** The checks of one run, counted and told as they are made. */
export class Tally {
  #checks = 0;
  failures = 0;

  /** Counts a check, which holds when it found no faults, and says how it went. */
  readonly verify = (title: string, faults: readonly string[]): void => {
    this.#checks++;
    if (faults.length > 0) this.failures++;
    console.log(`${faults.length === 0 ? 'ok  ' : 'FAIL'} ${title}`);
    for (const fault of faults.slice(0, 10)) console.log(`     ${fault.slice(0, 2_000)}`);
  };

  /** A check that holds unless it throws. */
  readonly check = async (title: string, run: () => Promise<void>): Promise<void> => {
    const faults = await run().then(
      () => [],
      (error: unknown) => [(error as Error).stack ?? String(error)],
    );
    this.verify(title, faults);
  };

  end(): void {
    endWithCounts(this.#checks - this.failures, this.failures);
  }
}

/** Prints the counts, and exits once the output is written: an earlier exit drops what a full pipe has not taken. */
export function endWithCounts(passed: number, failed: number): void {
  finish(result({ passed, failed }));
  process.stdout.write('', () => process.exit());
}
