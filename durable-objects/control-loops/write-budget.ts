import type { Row } from '../../src/controllers/work-queue.ts';
import { WORKLOAD_QUEUES } from '../../src/protocol/control-loops.ts';
import type { StoredState } from './stored-state.ts';

const HOUR_MS = 3_600_000;
/** Unused writes accumulate for this long. */
const BURST_HOURS = 12;
/** The reserve has the same burst, so that what a burst created can be deleted, and this part of the rate. */
const RESERVE_RATE = 1 / 4;
/** A spent account pauses until it holds a batch: five minutes of its rate, and enough to get something done. */
const BATCH_HOURS = 1 / 12;
const MIN_BATCH = 50;
/** Throttling has ended once this many batches are left unused. */
const RECOVERED_BATCHES = 3;
/** A crash forgets at most this many writes. */
const UNSAVED_WRITES = 500;

/**
 * What work may do once the budget is spent. `essential` work continues on the reserve. So does `cleanup`, which
 * deletions wait for, but it creates nothing. `ordinary` work waits.
 */
export type Priority = 'essential' | 'cleanup' | 'ordinary';

export function priorityOf(loop: Row['loop']): Priority {
  if (loop === 'job' || loop === 'simulated-pod') return 'cleanup';
  if (loop === 'storage-version-migrator') return 'ordinary';
  return WORKLOAD_QUEUES.some((name) => name === loop) ? 'ordinary' : 'essential';
}

export interface Account {
  charge(writes: number): void;
  allowsWrite(creates: boolean): boolean;
}

type AccountName = 'main' | 'reserve';

interface Bucket {
  used: number;
  paused: boolean;
}

interface Stored extends Record<AccountName, Bucket> {
  /** Writes per hour. */
  rate: number;
  /** When `used` was last brought up to date. */
  at: number;
  throttled: boolean;
}

/** Enforces `spec.limits.controllerWritesPerHour` with two token buckets. */
export class WriteBudget {
  readonly #state: StoredState;
  readonly #now: () => number;
  /** Undefined without a limit. */
  #stored: Stored | undefined;
  #unsaved = 0;

  constructor(state: StoredState, now: () => number) {
    [this.#state, this.#now] = [state, now];
    this.#stored = state.part('budget', () => this.#stored);
  }

  /** The limit, while it holds work back. */
  get throttledAt(): number | undefined {
    const budget = this.#current();
    return budget?.throttled ? budget.rate : undefined;
  }

  /** When held work resumes, or else throttling ends. */
  get nextChange(): number {
    const budget = this.#current();
    if (!budget?.throttled) return Infinity;
    return this.#timeOf('main', budget.main.paused ? 1 : RECOVERED_BATCHES);
  }

  setRate(rate: number): void {
    const before = this.#current();
    if (rate === before?.rate) return;
    if (rate === Infinity) {
      this.#stored = undefined;
      return;
    }
    const carry = (name: AccountName): Bucket => {
      const used = before?.[name].used ?? 0;
      // A lower limit does not turn past use into debt.
      return { used: Math.min(used, burstOf(rate)), paused: used >= burstOf(rate) };
    };
    this.#stored = { rate, at: this.#now(), throttled: false, main: carry('main'), reserve: carry('reserve') };
  }

  /** Records whether work is waiting for the budget. */
  setThrottled(throttled: boolean): void {
    if (this.#stored !== undefined) this.#stored.throttled = throttled;
  }

  /** When work of this priority may start; 0 if it may now. */
  readyAt(priority: Priority): number {
    const budget = this.#current();
    if (!budget?.main.paused) return 0;
    const main = this.#timeOf('main', 1);
    if (priority === 'ordinary') return main;
    return budget.reserve.paused ? Math.min(main, this.#timeOf('reserve', 1)) : 0;
  }

  /** Work that has started may overdraw by one batch, which the pause pays back. */
  allowsWrite(priority: Priority, creates: boolean): boolean {
    const budget = this.#current();
    if (!budget?.main.paused) return true;
    if (priority === 'cleanup' && creates) return false;
    const name = priority === 'ordinary' ? 'main' : 'reserve';
    return budget[name].used < burstOf(budget.rate) + batchOf(rateOf(budget, name));
  }

  account(priority: Priority): Account {
    return {
      charge: (writes) => this.charge(priority, writes),
      allowsWrite: (creates) => this.allowsWrite(priority, creates),
    };
  }

  charge(priority: Priority, writes: number): void {
    const budget = this.#current();
    if (budget === undefined) return;
    const account = budget.main.paused && priority !== 'ordinary' ? budget.reserve : budget.main;
    account.used += writes;
    account.paused ||= account.used >= burstOf(budget.rate);
    this.#unsaved += writes;
    if (this.#unsaved < UNSAVED_WRITES) return;
    this.#unsaved = 0;
    // A failed write resets the object.
    this.#state.save().catch(() => undefined);
  }

  /** When an account will hold so many batches. */
  #timeOf(name: AccountName, batches: number): number {
    const budget = this.#stored!;
    return budget.at + Math.ceil((shortfall(budget, name, batches) / rateOf(budget, name)) * HOUR_MS) + 1;
  }

  #current(): Stored | undefined {
    const budget = this.#stored;
    const now = this.#now();
    if (budget === undefined || now <= budget.at) return budget;
    for (const name of ['main', 'reserve'] as const) {
      const account = budget[name];
      account.used = Math.max(0, account.used - ((now - budget.at) / HOUR_MS) * rateOf(budget, name));
      account.paused &&= shortfall(budget, name, 1) > 0;
    }
    budget.at = now;
    if (shortfall(budget, 'main', RECOVERED_BATCHES) <= 0) budget.throttled = false;
    return budget;
  }
}

const rateOf = ({ rate }: Stored, name: AccountName): number => (name === 'main' ? rate : rate * RESERVE_RATE);
const batchOf = (rate: number): number => Math.max(MIN_BATCH, rate * BATCH_HOURS);
const burstOf = (rate: number): number => Math.max(rate * BURST_HOURS, (RECOVERED_BATCHES + 1) * MIN_BATCH);

const shortfall = (budget: Stored, name: AccountName, batches: number): number =>
  budget[name].used - burstOf(budget.rate) + batches * batchOf(rateOf(budget, name));
