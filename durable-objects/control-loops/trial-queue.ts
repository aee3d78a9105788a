import { sleep } from '../../src/util/delay.ts';

const POLL_MS = 50;
/** After this many polls a trial loses its turn: it is slow, or its object was reset. */
const PATIENCE = 200;

interface Trial {
  owner: object;
  final: boolean;
}

/**
 * Orders the trials of suspect work in one isolate, where one cluster's hang also interrupts the others. Each cluster has
 * one trial at a time, and a final trial has the isolate to itself. Waiters poll, because a promise that belongs to another
 * Durable Object may never settle.
 */
export class TrialQueue {
  readonly #trials = new Set<Trial>();

  async run<T>(trial: Trial, work: () => Promise<T>): Promise<T> {
    this.#trials.add(trial);
    try {
      for (let ahead = this.#ahead(trial); ahead !== undefined; ahead = this.#ahead(trial)) {
        for (let polls = 0; polls < PATIENCE && this.#trials.has(ahead); polls++) await sleep(POLL_MS);
        this.#trials.delete(ahead);
      }
      return await work();
    } finally {
      this.#trials.delete(trial);
    }
  }

  #ahead(trial: Trial): Trial | undefined {
    if (!this.#trials.has(trial)) return undefined;
    const first = [...this.#trials].find((other) => other.owner === trial.owner || other.final || trial.final);
    return first === trial ? undefined : first;
  }
}

export const isolateTrials: TrialQueue = new TrialQueue();
