import { createHash } from 'node:crypto';
import type { StoredState } from './stored-state.ts';
import type { TrialQueue } from './trial-queue.ts';

/** Strikes for an interrupted trial. One that was responsive for a while was more likely hit by a restart. */
const STRIKES = { prompt: 3, slow: 1 };
const SLOW_MS = 2_000;
const MAX_STRIKES = 2 * STRIKES.prompt;
/** For all of a cluster's work together, since controllers can create new items without end. */
const MAX_TOTAL_STRIKES = 3 * MAX_STRIKES;
/** After so many interruptions in a period all work is suspect, which finds work that fails only sometimes. */
const MANY_INTERRUPTIONS = 5;
const PERIOD_MS = 86_400_000;
/** Earlier work stays in the record, so that repeating it needs no write. */
const KEPT_STARTS = 32;
const MAX_SUSPECTS = 512;
/** The pause after an interrupted trial, plus as much again at random, avoids whatever else fails soon after a start. */
const COOL_OFF_MS = 3_000;

interface History {
  /** The start of the period. */
  since: number;
  interruptions: number;
  strikes: number;
  /** Set once work has been given up: time no longer clears `strikes`. */
  convicted: boolean;
}

interface Stored {
  started: string[];
  trials: [key: string, strikes: number][];
  suspects: [key: string, strikes: number][];
  history: History | undefined;
}

export const attemptKey = (...parts: (string | number)[]): string =>
  createHash('sha256').update(parts.join(' ')).digest('base64url').slice(0, 11);

/**
 * Finds work that takes the isolate down. Work is recorded on disk before it starts. Whatever is still recorded at the
 * next start is suspect, and runs alone, as a trial, until it finishes once. Only an interrupted trial counts against it.
 */
export class Attempts {
  /** No work may start before this time. */
  readonly notBefore: number = 0;
  readonly #state: StoredState;
  readonly #queue: TrialQueue;
  readonly #now: () => number;
  /** Whether many interruptions make all work suspect. */
  readonly #widens: boolean;
  readonly #running = new Set<string>();
  readonly #aborted = new Set<string>();
  readonly #trials = new Map<string, number>();
  readonly #suspects: Map<string, number>;
  /** Includes `#running`. Work that is in it starts without another write. */
  #started = new Set<string>();
  #saved: Promise<void> = Promise.resolve();
  #history: History | undefined;

  constructor(state: StoredState, queue: TrialQueue, now: () => number, widens = true) {
    [this.#state, this.#queue, this.#now, this.#widens] = [state, queue, now, widens];
    const stored = state.part('attempts', () => this.#stored());
    this.#suspects = new Map(stored?.suspects);
    this.#history = stored?.history;
    this.#expire();
    if (stored === undefined || stored.started.length + stored.trials.length === 0) return;
    this.#history ??= { since: now(), interruptions: 0, strikes: 0, convicted: false };
    this.#history.interruptions++;
    this.#history.strikes += Math.max(0, ...stored.trials.map(([, strikes]) => strikes));
    for (const key of stored.started) this.#addStrikes(key, 0);
    for (const [key, strikes] of stored.trials) this.#addStrikes(key, strikes);
    if (stored.trials.length > 0) this.notBefore = now() + Math.floor(COOL_OFF_MS * (1 + Math.random()));
  }

  /** Whether the cluster's work as a whole has been interrupted too often. */
  get exhausted(): boolean {
    return (this.#history?.strikes ?? 0) >= MAX_TOTAL_STRIKES;
  }

  isSuspect(key: string): boolean {
    return this.#suspects.has(key) || (this.#widens && (this.#history?.interruptions ?? 0) >= MANY_INTERRUPTIONS);
  }

  /** Whether the work must not be started again. */
  isHopeless(key: string): boolean {
    return (this.#suspects.get(key) ?? 0) >= MAX_STRIKES;
  }

  /** The caller has set the work aside, and remembers that from now on. */
  giveUp(key: string): void {
    this.#suspects.delete(key);
    if (this.#history !== undefined) this.#history.convicted = true;
  }

  /** The running work took down another isolate, which counts as if it had been this one. */
  noteAborted(key: string): void {
    this.#aborted.add(key);
  }

  /** Allows one more trial. */
  reprieve(key: string): void {
    this.#suspects.set(key, MAX_STRIKES - STRIKES.prompt);
  }

  /** Starts anew, with one more trial for whatever was hopeless. */
  pardon(): void {
    for (const key of this.#suspects.keys()) if (this.isHopeless(key)) this.reprieve(key);
    this.#history = undefined;
  }

  /**
   * Runs `work` once it is recorded. `upcoming` work is recorded by the same write. A suspect is cleared by a result that
   * `isFinished`, and not by an error.
   */
  async run<T>(
    key: string,
    work: () => Promise<T>,
    { upcoming, isFinished }: { upcoming?: () => string[]; isFinished?: (result: T) => boolean } = {},
  ): Promise<T> {
    if (this.isSuspect(key)) {
      const final = (this.#suspects.get(key) ?? 0) > 0;
      return this.#queue.run({ owner: this, final }, () => this.#try(key, work, isFinished));
    }
    this.#running.add(key);
    try {
      if (!this.#started.has(key)) this.#record([...[...this.#started].slice(0, KEPT_STARTS), ...(upcoming?.() ?? [])]);
      await this.#saved;
      return await work();
    } finally {
      this.#running.delete(key);
      if (this.#aborted.delete(key)) this.#addStrikes(key, 0);
    }
  }

  /** Removes finished work from the record, and saves the state. */
  rest(): Promise<void> {
    this.#expire();
    this.#record([]);
    return this.#saved;
  }

  #record(others: string[]): void {
    this.#started = new Set([...others, ...this.#running]);
    this.#saved = this.#state.save();
  }

  async #try<T>(key: string, work: () => Promise<T>, isFinished?: (result: T) => boolean): Promise<T> {
    this.#trials.set(key, STRIKES.prompt);
    const timer = setTimeout(() => {
      this.#trials.set(key, STRIKES.slow);
      // A failed write resets the object.
      this.#state.save().catch(() => undefined);
    }, SLOW_MS);
    try {
      await this.rest();
      const result = await work();
      if (this.#aborted.delete(key)) this.#addStrikes(key, STRIKES.prompt);
      else if (isFinished?.(result) ?? true) this.#suspects.delete(key);
      return result;
    } finally {
      clearTimeout(timer);
      this.#trials.delete(key);
      await this.#state.save();
    }
  }

  #addStrikes(key: string, strikes: number): void {
    const total = (this.#suspects.get(key) ?? 0) + strikes;
    this.#suspects.delete(key);
    this.#suspects.set(key, total);
    if (this.#suspects.size > MAX_SUSPECTS) this.#suspects.delete(this.#suspects.keys().next().value!);
  }

  #expire(): void {
    const history = this.#history;
    if (history === undefined || this.#now() < history.since + PERIOD_MS || this.exhausted) return;
    for (const [key, strikes] of this.#suspects) if (strikes === 0) this.#suspects.delete(key);
    this.#history = history.convicted ? { ...history, since: this.#now(), interruptions: 0 } : undefined;
  }

  #stored(): Stored | undefined {
    const [started, trials, suspects] = [[...this.#started], [...this.#trials], [...this.#suspects]];
    const isEmpty = started.length + trials.length + suspects.length === 0 && this.#history === undefined;
    return isEmpty ? undefined : { started, trials, suspects, history: this.#history };
  }
}
