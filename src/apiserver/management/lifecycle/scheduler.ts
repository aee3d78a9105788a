import type { Operation } from '../../../protocol/keyspace.ts';
import { logPlatformError } from '../../../protocol/platform-errors.ts';
import type { Deployment } from '../../tenants/tenant.ts';
import { type RunResult, reconcileCluster } from './reconcile.ts';
import { earliestTimers, replaceTimers, timersOf } from './timers.ts';

/** Concurrent runs for each trigger. The limits are separate so that retries and expiries cannot delay a creation. */
const PARALLEL = 8;
const FIRST_RETRY_MS = 500;
const MAX_RETRY_MS = 600_000;
/** The pause after `system` itself failed, when no timer can be stored. */
const OUTAGE_RETRY_MS = 1_000;

/** An outbox row whose item is a cluster's name. */
interface Row {
  id: number;
  item: string;
}

interface Run {
  trigger: 'change' | 'timer';
  ended: boolean;
  touchedTimer: boolean;
}

/**
 * Runs the controller for changed and due clusters, independently of each other and one run at a time per cluster. A run's
 * outbox rows and timer stay until the batch that stores its next timer, so a crash loses no work.
 */
export class ClusterScheduler {
  readonly #deployment: Deployment;
  readonly #onEnd: () => void;
  readonly #reconcile: typeof reconcileCluster;
  readonly #runs = new Map<string, Run>();
  /** The earliest timer of a cluster without a run, or 0 if it has to be read. */
  #firstTimer = 0;
  #pausedUntil = 0;
  #heldRows = 0;

  /** `onEnd` asks for another {@link poll}. */
  constructor(deployment: Deployment, onEnd: () => void, reconcile: typeof reconcileCluster = reconcileCluster) {
    this.#deployment = deployment;
    this.#onEnd = onEnd;
    this.#reconcile = reconcile;
  }

  get busy(): boolean {
    return this.#runs.size > 0;
  }

  /** Outbox rows that wait for a run in progress. The caller reads that many more. */
  get heldRows(): number {
    return this.#heldRows;
  }

  /** When to poll again if no run ends before. */
  get nextDue(): number {
    if (this.#pausedUntil > 0) return this.#pausedUntil;
    return this.#hasRoom('timer') ? this.#firstTimer : Infinity;
  }

  /** Starts runs without waiting for them, and returns their number. `outbox` is a read that has just been sent. */
  async poll(outbox: Promise<Row[]>): Promise<number> {
    // A run that ends during the reads stays listed, because they may still show its rows and its old timer.
    for (const [name, { ended, touchedTimer }] of this.#runs) {
      if (!ended) continue;
      this.#runs.delete(name);
      if (touchedTimer) this.#firstTimer = 0;
    }
    const rows = await outbox;
    if (this.#now() < this.#pausedUntil) return 0;
    this.#pausedUntil = 0;
    const before = this.#runs.size;
    for (const { item } of rows) {
      if (this.#runs.has(item) || !this.#hasRoom('change')) continue;
      this.#start(
        item,
        'change',
        rows.filter((row) => row.item === item),
      );
    }
    if (this.nextDue <= this.#now()) await this.#startDue();
    this.#heldRows = rows.filter(({ item }) => this.#runs.has(item)).length;
    return this.#runs.size - before;
  }

  #now(): number {
    return this.#deployment.now().getTime();
  }

  #hasRoom(trigger: Run['trigger']): boolean {
    return [...this.#runs.values()].filter((run) => run.trigger === trigger).length < PARALLEL;
  }

  async #startDue(): Promise<void> {
    const limit = 2 * PARALLEL + 1;
    const timers = await earliestTimers(this.#deployment.system.keyspace(), limit);
    for (const { name, dueAt } of timers)
      if (dueAt <= this.#now() && !this.#runs.has(name) && this.#hasRoom('timer')) this.#start(name, 'timer', []);
    this.#firstTimer = timers.find(({ name }) => !this.#runs.has(name))?.dueAt ?? Infinity;
  }

  #start(name: string, trigger: Run['trigger'], rows: Row[]): void {
    const run: Run = { trigger, ended: false, touchedTimer: true };
    this.#runs.set(name, run);
    this.#run(name, rows)
      .then((touchedTimer) => {
        run.touchedTimer = touchedTimer;
      })
      .catch((error: unknown) => {
        logPlatformError('cluster controller', error);
        this.#pausedUntil = this.#now() + OUTAGE_RETRY_MS;
      })
      .finally(() => {
        run.ended = true;
        this.#onEnd();
      });
  }

  /** Returns whether the cluster had or has a timer. */
  async #run(name: string, rows: Row[]): Promise<boolean> {
    const { dueAt, failed } = await this.#reconcile(this.#deployment, name).catch((error: unknown): RunResult => {
      logPlatformError('cluster controller', error);
      return { dueAt: Infinity, failed: true };
    });
    const keyspace = this.#deployment.system.keyspace();
    const timers = await timersOf(keyspace, name);
    const earlierFailures = rows.length > 0 ? 0 : (timers[0]?.failures ?? 0);
    const retryAt = failed ? this.#now() + Math.min(FIRST_RETRY_MS * 2 ** earlierFailures, MAX_RETRY_MS) : Infinity;
    const next = { name, dueAt: Math.min(dueAt, retryAt), failures: failed ? earlierFailures + 1 : 0 };
    const operations = [...rows.map(({ id }): Operation => ({ type: 'done', id })), ...replaceTimers(timers, next)];
    if (operations.length > 0) await keyspace.propose({ conditions: [], operations });
    return timers.length > 0 || next.dueAt < Infinity;
  }
}
