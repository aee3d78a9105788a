/**
 * What visitors may use of an isolate's memory and processor. Anyone can be a visitor, so nothing queues: a visit beyond
 * its share gets 429 at once, and takes no place in the API's queue.
 */
import { LRUCache } from 'lru-cache';
import { isolateMemory } from '../../util/memory-budget.ts';
import { MemoryShare } from '../../util/memory-share.ts';
import { metered, WorkExceeded, type WorkMeter } from '../../util/work-meter.ts';
import type { Config } from '../config/index.ts';
import { endsOnce } from '../request/ends-once.ts';
import { overloaded, type Page } from './page.ts';

/** The budget admits a reservation of this size without queueing. A larger one grows after it is admitted. */
const SMALL_BYTES = 64 << 10;
/** A slow upload can outlast a reservation's lease. Small ones are bounded by the limits of nodes, and need no timer. */
const [UNRENEWED_BYTES, RENEW_MS] = [16 << 10, 30_000];

/** For a scope, its cluster and its owner. A step is about 10 ns, so an owner gets about a third of the processor. */
const WORK_LIMITS = [
  { stepsPerMs: 10_000, burst: 30_000_000 },
  { stepsPerMs: 20_000, burst: 100_000_000 },
  { stepsPerMs: 30_000, burst: 150_000_000 },
] as const;

/** The ordinary work of a visit is bounded by the limit on requests. */
const FREE_STEPS = 50_000;

/** Bytes by account. The empty name stands for all visitors. */
const held = new Map<string, number>();
/** Steps by account that time has not made up for yet. */
const debts = new LRUCache<string, { steps: number; at: number }>({ max: 4_096 });

/**
 * The budget of a scope, such as an Ingress. Its memory counts once as its own and once as that of all visitors. So it gets
 * at most half of a tenant's share, all visitors together get one share, and each level leaves room for its neighbors.
 */
export class Budget extends MemoryShare {
  readonly #accounts: string[];

  constructor({ tenant: { uid }, owner }: Config, scope: string) {
    super();
    this.#accounts = [`scope/${uid}/${scope}`, `cluster/${uid}`, owner === undefined ? uid : `owner/${owner}`];
  }

  override held(): number {
    const own = this.#accounts.reduce((sum, name) => sum + (held.get(name) ?? 0), 0) / this.#accounts.length;
    return own + (held.get('') ?? 0);
  }

  override add(_kind: string, bytes: number): void {
    for (const name of ['', ...this.#accounts]) {
      const total = (held.get(name) ?? 0) + bytes;
      if (total > 0) held.set(name, total);
      else held.delete(name);
    }
  }

  /** Returns the function that releases the memory, which also happens when `signal` aborts. Throws 429. */
  reserve(bytes: number, signal: AbortSignal): () => void {
    this.include(signal);
    const reservation = isolateMemory.tryReserve(Math.min(bytes, SMALL_BYTES), 'visit', signal);
    if (reservation === undefined) throw overloaded();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const renew = (): void => {
      reservation.resize(bytes);
      if (bytes > UNRENEWED_BYTES) timer = setTimeout(renew, RENEW_MS);
    };
    renew();
    return endsOnce(signal, () => {
      if (timer !== undefined) clearTimeout(timer);
      reservation.release();
    });
  }

  /** Earlier work has used up the rate. */
  get isInDebt(): boolean {
    return WORK_LIMITS.some(({ burst }, level) => this.#debt(level) > burst);
  }

  /** Throws 429. */
  requireNoDebt(): void {
    if (this.isInDebt) throw overloaded();
  }

  /** Runs synchronous work against `meter`, and adds its steps to the debt. Throws `exceeded()` if the meter runs out. */
  compute<T>(meter: WorkMeter, work: () => T, exceeded: () => Page): T {
    const before = meter.steps;
    try {
      return metered(meter, work);
    } catch (error) {
      throw error instanceof WorkExceeded ? exceeded() : error;
    } finally {
      this.#charge(before - Math.max(0, meter.steps) - FREE_STEPS);
    }
  }

  #charge(steps: number): void {
    if (steps <= 0) return;
    for (const [level, name] of this.#accounts.entries())
      debts.set(name, { steps: this.#debt(level) + steps, at: Date.now() });
  }

  #debt(level: number): number {
    const { steps = 0, at = 0 } = debts.get(this.#accounts[level]!) ?? {};
    return Math.max(0, steps - Math.max(0, Date.now() - at) * WORK_LIMITS[level]!.stepsPerMs);
  }
}
