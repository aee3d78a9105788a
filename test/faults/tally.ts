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

  /** Prints the counts, and exits once the output is written: an earlier exit drops what a full pipe has not taken. */
  end(): void {
    const counts = `${this.#checks - this.failures} passed, ${this.failures} failed\n`;
    process.stdout.write(counts, () => process.exit(this.failures > 0 ? 1 : 0));
  }
}
