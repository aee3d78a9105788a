import type { Result } from './outcome.ts';

/**
 * Lets other items run. A handler awaits it between two pages, while it holds none, and never in parallel branches.
 * Each pause delays the item's next run, unless that will not repeat the page.
 */
export type Pause = (isRepeated?: boolean) => Promise<void>;

/** One run of a handler, which proceeds from pause to pause. It lives in memory: after a restart the item starts over. */
export class Task {
  /** Between pages that the next run will read again. */
  pauses = 0;
  #step = Promise.withResolvers<Result | 'paused'>();
  #resume: () => void;
  #progress: (() => void) | undefined;

  constructor(handler: (pause: Pause, progress: () => void) => Promise<Result>) {
    this.#resume = () => {
      handler(
        (isRepeated = true) => this.#pause(isRepeated),
        () => this.#progress?.(),
      ).then(
        (outcome) => this.#step.resolve(outcome),
        (error: unknown) => this.#step.reject(error),
      );
    };
  }

  /** Runs the handler up to its next pause or its end, and passes on its reports of progress. */
  advance(progress: () => void): Promise<Result | 'paused'> {
    this.#progress = progress;
    this.#step = Promise.withResolvers();
    this.#resume();
    return this.#step.promise;
  }

  #pause(isRepeated: boolean): Promise<void> {
    if (isRepeated) this.pauses++;
    this.#step.resolve('paused');
    return new Promise((resolve) => {
      this.#resume = resolve;
    });
  }
}

/** Calls `page` with the cursor that its previous call returned, until there is none, and pauses in between. */
export async function pageByPage(pause: Pause, page: (after: string) => Promise<string | undefined>): Promise<void> {
  for (let after = await page(''); after !== undefined; after = await page(after)) await pause();
}
