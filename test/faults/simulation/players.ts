import { type ChildProcess, fork } from 'node:child_process';
import { join } from 'node:path';
import { NO_FAST_API_CALLS } from '../../support/v8-flags.ts';
import type { Options, Outcome } from './run.ts';
import type { Scenario } from './scenario.ts';

/**
 * Nearly all that a run makes is soon garbage, and the more room there is for it the less of what lives is copied: megabytes
 * of each half of the young generation.
 */
const YOUNG_MIB = 128;
const FLAGS = [
  '--no-warnings',
  NO_FAST_API_CALLS,
  `--min-semi-space-size=${YOUNG_MIB}`,
  `--max-semi-space-size=${YOUNG_MIB}`,
];

/** A process of its own that plays one seed after the other. */
export class Player {
  readonly #process: ChildProcess;
  /** Ends with the last seed that it was given. */
  #busy: Promise<unknown> = Promise.resolve();

  private constructor(child: ChildProcess) {
    this.#process = child;
  }

  static async start(scenarios: readonly Scenario[]): Promise<Player> {
    const player = new Player(fork(join(import.meta.dirname, 'player.ts'), scenarios, { execArgv: FLAGS }));
    await player.#answer();
    return player;
  }

  /** Seeds take their turns. Rejects when the process ends over it. */
  play(options: Options): Promise<Outcome> {
    const outcome = this.#busy.then(() => {
      const answered = this.#answer();
      this.#process.send(options);
      return answered.catch((error) => Promise.reject(new Error(`seed ${options.seed}: ${error}`))) as Promise<Outcome>;
    });
    this.#busy = outcome.catch(() => undefined);
    return outcome;
  }

  end(): void {
    this.#process.disconnect();
  }

  #answer(): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const ended = (code: number | null) => reject(new Error(`a player ended with ${code}`));
      this.#process.once('exit', ended);
      this.#process.once('message', (message) => {
        this.#process.off('exit', ended);
        resolve(message);
      });
    });
  }
}

/** Plays a seed in a process that has played no other. */
export async function playAlone(options: Options): Promise<Outcome> {
  const player = await Player.start([options.scenario]);
  try {
    return await player.play(options);
  } finally {
    player.end();
  }
}
