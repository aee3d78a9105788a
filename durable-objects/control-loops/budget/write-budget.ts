import { isFromFuture } from '../../../src/util/elapsed.ts';
import type { StoredState } from '../stored-state.ts';
import type { Consumer, Priority } from './consumers.ts';
import { FairBucket, type StoredUsage } from './fair-bucket.ts';

const HOUR_MS = 3_600_000;
/** Unused writes accumulate for this long. */
const BURST_HOURS = 12;
/** Work that has started may exceed its share by this much, so that it gets something done. */
const OVERDRAFT = 10;
/** Held work is retried together, once this many writes have accumulated, and at most this often. */
const BATCH = 50;
const RETRY_MS = { failover: 10_000, other: 60_000 };
/** Throttling has ended once no work has been held for this long. */
const RECOVERY_MS = 600_000;
/** For this long after it lost a pod, a workload may use the failover allowance. */
const REPLACEMENT_MS = 600_000;
const MAX_REPLACEMENTS = 500;
/** A crash forgets at most this many writes. */
const UNSAVED_WRITES = 500;
/** The budget is replicated whenever this part of the burst has been used, and at least a batch. */
const CHECKPOINT_FRACTION = 0.01;
const CHECKPOINT_SHARES = 100;
const REFILL_MS = 1_000;

type Name = 'main' | 'reserve' | 'failover' | 'monitor';

interface Allowance {
  /** Writes per hour under a limit. */
  rate(limit: number): number;
  minBurst: number;
  /** For a namespace, a controller in it, and one of its objects. */
  fractions: readonly number[];
}

const ALLOWANCES: Readonly<Record<Name, Allowance>> = {
  main: { rate: (limit) => limit, minBurst: 200, fractions: [0.8, 0.8, 0.8] },
  reserve: { rate: (limit) => limit / 8, minBurst: 200, fractions: [0.8, 0.8, 0.8] },
  // The smallest burst covers the loss of a node. An object gets less of it, because it may be one that flaps.
  failover: { rate: (limit) => limit / 8, minBurst: 2_000, fractions: [0.8, 0.8, 0.25] },
  // A late check of the nodes counts as downtime, so no limit may slow them. They stop with the last heartbeat.
  monitor: { rate: () => 1_000, minBurst: 1_000, fractions: [1, 1, 0.8] },
};
/** A share is overdrawn when others become busy after it. What has used little within it then still gets this much. */
const QUIET_CONTROLLER = [1, 0.2, 0.8];
const QUIET_OBJECT = [1, 0.85, 0.1];
const NAMES = Object.keys(ALLOWANCES) as Name[];

/** In the order of use. */
const SOURCES: Readonly<Record<Priority, readonly Name[]>> = {
  ordinary: ['main'],
  cleanup: ['main', 'reserve'],
  essential: ['main', 'reserve'],
  failover: ['main', 'failover'],
  monitor: ['monitor', 'main', 'failover'],
};

export interface Account {
  charge(writes: number, creates?: boolean): void;
  allowsWrite(creates: boolean): boolean;
}

/** Release 0.2.0 reads and writes `rate`, `at`, `throttled` and the totals of `main` and `reserve`. */
interface Stored extends Partial<Record<Name, StoredUsage>> {
  rate: number;
  at: number;
  throttled?: boolean;
  throttledUntil?: number;
  retryAt?: typeof RETRY_MS;
  replacing?: [workload: string, until: number][];
  /** Writes since the last checkpoint. */
  unreplicated?: number;
}

const burstOf = (name: Name, limit: number): number => Math.max(limit * BURST_HOURS, ALLOWANCES[name].minBurst);
const pathOf = ({ namespace, controller, name }: Consumer): string[] => [namespace, controller, name];
const workloadOf = ({ namespace, name }: Consumer): string => `${namespace}/${name}`;

function byName<T>(of: (name: Name) => T): Record<Name, T> {
  return Object.fromEntries(NAMES.map((name) => [name, of(name)])) as Record<Name, T>;
}

/** Enforces `spec.limits.controllerWritesPerHour`. */
export class WriteBudget {
  /** Called after each charge and each hold. */
  onUse: (() => void) | undefined;
  /** Release 0.2.0 was holding all work, so the stored delays no longer apply. */
  readonly hasObsoleteHolds: boolean;
  readonly #state: StoredState;
  readonly #now: () => number;
  readonly #buckets: Record<Name, FairBucket>;
  /** The workloads that have lost a pod, oldest first. */
  readonly #replacing: Map<string, number>;
  #limit: number;
  #refilledAt: number;
  #throttledUntil: number;
  #retryAt = { failover: 0, other: 0 };
  #unsaved = 0;
  #unreplicated: number;
  /** Whether what the previous object used after its last checkpoint is yet to be charged. */
  #owesPredecessor: boolean;

  constructor(state: StoredState, now: () => number) {
    [this.#state, this.#now] = [state, now];
    const stored = state.part('budget', () => this.#stored());
    this.#buckets = byName((name) => new FairBucket(stored?.[name]));
    this.hasObsoleteHolds = stored?.throttled === true;
    this.#replacing = new Map(stored?.replacing);
    this.#limit = stored?.rate ?? Infinity;
    this.#refilledAt = stored?.at ?? 0;
    this.#throttledUntil = stored?.throttledUntil ?? 0;
    Object.assign(this.#retryAt, stored?.retryAt);
    this.#unreplicated = stored?.unreplicated ?? 0;
    this.#owesPredecessor = state.isInherited;
    this.#chargePredecessor();
  }

  get #checkpointWrites(): number {
    return Math.max(BATCH, CHECKPOINT_FRACTION * burstOf('main', this.#limit));
  }

  get needsCheckpoint(): boolean {
    return this.#unreplicated >= this.#checkpointWrites;
  }

  async replicate(write: (stored: Stored | undefined) => Promise<void>): Promise<void> {
    const covered = this.#unreplicated;
    await write(this.#stored(CHECKPOINT_SHARES));
    this.#unreplicated = Math.max(0, this.#unreplicated - covered);
  }

  /** Assumes the most, and blames the top consumers, but leaves the others half of what was left. */
  #chargePredecessor(): void {
    if (!this.#owesPredecessor || this.#limit === Infinity) return;
    this.#owesPredecessor = false;
    this.#refill();
    this.#unreplicated = this.#checkpointWrites;
    for (const name of NAMES) {
      const bucket = this.#buckets[name];
      const left = Math.max(0, burstOf(name, this.#limit) - bucket.used);
      bucket.take(bucket.top, Math.min(this.#checkpointWrites, left / 2));
    }
  }

  get limit(): number {
    return this.#limit;
  }

  get isThrottled(): boolean {
    return this.#now() < this.#throttledUntil;
  }

  /** When throttling ends, unless more work is held. */
  get nextChange(): number {
    return this.isThrottled ? this.#throttledUntil : Infinity;
  }

  /** The part of the burst that is used. Below a half, nothing is held. */
  get spent(): number {
    return this.#buckets.main.used / burstOf('main', this.#limit);
  }

  /** The namespace, controller and object that have used most, as far as they are known. */
  get topConsumer(): string[] {
    return this.#buckets.main.top;
  }

  setLimit(limit: number): void {
    if (limit === this.#limit) return;
    this.#refill();
    // A lower limit does not turn past use into debt.
    if (limit < this.#limit) for (const name of NAMES) this.#buckets[name].shrink(0.8 * burstOf(name, limit));
    [this.#limit, this.#throttledUntil, this.#retryAt] = [limit, 0, { failover: 0, other: 0 }];
    this.#chargePredecessor();
  }

  /** No work is left. */
  endThrottling(): void {
    this.#throttledUntil = 0;
  }

  /** Opens the failover allowance to a workload. */
  noteLostPod(consumer: Consumer): void {
    this.#replacing.delete(workloadOf(consumer));
    this.#replacing.set(workloadOf(consumer), this.#now() + REPLACEMENT_MS);
    if (this.#replacing.size > MAX_REPLACEMENTS) this.#replacing.delete(this.#replacing.keys().next().value!);
  }

  /** Returns 0 if the consumer may start work, or else when to ask again. */
  hold(consumer: Consumer, creates = false): number {
    if (this.#has(consumer, creates, 1)) return 0;
    const kind = this.#sourcesOf(consumer, creates).includes('failover') ? 'failover' : 'other';
    const interval = Math.max(RETRY_MS[kind], Math.ceil((BATCH / this.#limit) * HOUR_MS));
    if (this.#retryAt[kind] <= this.#now()) this.#retryAt[kind] = this.#now() + interval;
    const until = this.#retryAt[kind];
    this.#throttledUntil = Math.max(this.#throttledUntil, until + Math.max(RECOVERY_MS, interval));
    this.onUse?.();
    return until;
  }

  account(consumer: Consumer): Account {
    return {
      charge: (writes, creates = false) => this.#charge(consumer, writes, creates),
      allowsWrite: (creates) => this.#has(consumer, creates, -OVERDRAFT),
    };
  }

  #sourcesOf(consumer: Consumer, creates: boolean): readonly Name[] {
    const { priority, replaces, namespace } = consumer;
    const sources = SOURCES[priority === 'cleanup' && creates ? 'ordinary' : priority];
    // The scheduler's item serves every workload.
    const hasLostPod = namespace === '' ? this.#replacing.size > 0 : this.#replacing.has(workloadOf(consumer));
    return replaces && hasLostPod ? [...sources, 'failover'] : sources;
  }

  #available(name: Name, consumer: Consumer): number {
    const [path, burst] = [pathOf(consumer), burstOf(name, this.#limit)];
    const shares = [ALLOWANCES[name].fractions, QUIET_CONTROLLER, QUIET_OBJECT];
    return Math.max(...shares.map((fractions) => this.#buckets[name].available(path, burst, fractions)));
  }

  #has(consumer: Consumer, creates: boolean, writes: number): boolean {
    if (this.#limit === Infinity) return true;
    this.#refill();
    return this.#sourcesOf(consumer, creates).some((name) => this.#available(name, consumer) >= writes);
  }

  #charge(consumer: Consumer, writes: number, creates: boolean): void {
    if (this.#limit === Infinity) return;
    this.#refill();
    const source = this.#sourcesOf(consumer, creates).reduce((best, name) => {
      const available = this.#available(best, consumer);
      return available > 0 || available >= this.#available(name, consumer) ? best : name;
    });
    this.#buckets[source].take(pathOf(consumer), writes);
    this.#unreplicated += writes;
    this.onUse?.();
    this.#unsaved += writes;
    if (this.#unsaved < UNSAVED_WRITES) return;
    this.#unsaved = 0;
    // A failed write resets the object.
    this.#state.save().catch(() => undefined);
  }

  #refill(): void {
    const now = this.#now();
    if (isFromFuture(this.#refilledAt, now))
      [this.#refilledAt, this.#throttledUntil, this.#retryAt] = [now, 0, { failover: 0, other: 0 }];
    if (now < this.#refilledAt + REFILL_MS) return;
    const hours = (now - this.#refilledAt) / HOUR_MS;
    for (const name of NAMES) this.#buckets[name].refill(hours * ALLOWANCES[name].rate(this.#limit));
    for (const [workload, until] of this.#replacing) if (until <= now) this.#replacing.delete(workload);
    this.#refilledAt = now;
  }

  #stored(shares?: number): Stored | undefined {
    if (this.#limit === Infinity) return undefined;
    return {
      rate: this.#limit,
      at: this.#refilledAt,
      throttledUntil: this.#throttledUntil,
      retryAt: this.#retryAt,
      replacing: [...this.#replacing],
      unreplicated: this.#unreplicated,
      ...byName((name) => this.#buckets[name].stored(shares)),
    };
  }
}
