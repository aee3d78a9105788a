import type { LoopHealth } from '../../src/apiserver/tenants/conditions.ts';
import type { ControllerClient } from '../../src/controllers/runtime/client.ts';
import type { LoopConnection } from '../../src/controllers/runtime/connection.ts';
import type { Row } from '../../src/controllers/runtime/work-queue.ts';
import { logPlatformError } from '../../src/protocol/platform-errors.ts';
import { isFromFuture } from '../../src/util/elapsed.ts';
import { Attempts, attemptKey } from './attempts.ts';
import { consumerOf } from './budget/consumers.ts';
import { WAKE_COST } from './budget/costs.ts';
import { Overhead } from './budget/overhead.ts';
import { WriteBudget } from './budget/write-budget.ts';
import { Checkpoint } from './checkpoint.ts';
import { ClusterRuns } from './cluster-runs.ts';
import { keyOfRow, SetAside } from './set-aside.ts';
import type { StoredState } from './stored-state.ts';
import type { TrialQueue } from './trial-queue.ts';

/** What precedes the items of a pass: reading the outbox, and loading the policy and the settings. */
const LOAD = attemptKey('load');
const REPORT = attemptKey('report');
const REPORT_RETRY_MS = 60_000;
/** `default` and `system` may have nobody to restart their loops. */
const BUILT_IN_STOP_MS = 600_000;
/** The pause after a wake-up that found only held work. Timers are exempt. */
const FUTILE_PAUSE_MS = 1_000;

interface Stored {
  /** When all work was stopped. */
  stoppedAt?: number;
  /** The health that the Cluster object shows. */
  reported?: string;
  /** Of the Cluster object, at the last retry. */
  generation?: number;
}

/** Decides whether the loops may work: it sets aside what never finishes, applies the write budget, and reports both. */
export class Supervisor {
  readonly attempts: Attempts;
  readonly budget: WriteBudget;
  readonly checkpoint: Checkpoint;
  readonly overhead = new Overhead();
  readonly clusterRuns: ClusterRuns;
  readonly #connection: LoopConnection;
  readonly #setAside: SetAside;
  readonly #stored: Stored;
  #pausedUntil = 0;

  constructor(state: StoredState, connection: LoopConnection, trials: TrialQueue) {
    this.#connection = connection;
    const isEmpty = (): boolean => Object.values(this.#stored).every((value) => value === undefined);
    this.#stored = state.part('supervisor', () => (isEmpty() ? undefined : this.#stored)) ?? {};
    this.attempts = new Attempts(state, trials, () => this.#now, !this.#servesClusters);
    this.budget = new WriteBudget(state, () => this.#now);
    this.checkpoint = new Checkpoint(state, this.budget, connection.succession);
    this.clusterRuns = new ClusterRuns(state, this.attempts);
    this.#setAside = new SetAside(state, this.attempts);
  }

  get #now(): number {
    return this.#connection.now().getTime();
  }

  /** The Cluster controller, which serves every tenant, is neither stopped nor slowed for the faults of some items. */
  get #servesClusters(): boolean {
    return this.#connection.deployment !== undefined;
  }

  get #stoppedUntil(): number {
    const { stoppedAt } = this.#stored;
    if (stoppedAt === undefined) return 0;
    if (!this.#connection.isBuiltIn) return Infinity;
    return isFromFuture(stoppedAt, this.#now) ? 0 : stoppedAt + BUILT_IN_STOP_MS;
  }

  /** Setting work aside and holding it back go by which rows there are. */
  get allowsUnconfirmedReads(): boolean {
    return this.#setAside.isEmpty && !this.budget.isThrottled;
  }

  /** Begins a run, unless it has to wait: then returns until when. */
  begin(nextDue: number): number | undefined {
    const { attempts } = this;
    if (this.#stored.stoppedAt !== undefined && this.#stoppedUntil <= this.#now) this.#restart();
    if (attempts.isHopeless(LOAD) || (attempts.exhausted && !this.#servesClusters))
      this.#stored.stoppedAt ??= this.#now;
    const until = Math.max(this.#stoppedUntil, attempts.notBefore, Math.min(this.#pausedUntil, nextDue));
    if (until > this.#now) return until;
    this.overhead.charge(WAKE_COST);
    return undefined;
  }

  load<T>(work: () => Promise<T>): Promise<T> {
    return this.attempts.run(LOAD, work);
  }

  /** Brings back items that were set aside. Returns whether the outbox must be read again. */
  async review(cluster: ControllerClient, rows: readonly Row[]): Promise<boolean> {
    if (this.#setAside.isEmpty) return false;
    if (rows.length === 0 && !(await this.#connection.isServing())) return false;
    return this.#setAside.review(cluster, rows);
  }

  /** Whether the row is to be removed without running. `lastRow` is the newest that has been read. */
  async discards(cluster: ControllerClient, row: Row, lastRow: number): Promise<boolean> {
    if (!this.#setAside.has(row) && this.attempts.isHopeless(keyOfRow(row)))
      await this.#setAside.add(cluster, row, lastRow);
    return this.#setAside.has(row);
  }

  /** When the budget lets the row's item start; 0 if it does now. `failed`: its last run may have been refused a write. */
  heldUntil(row: Row, failed = false): number {
    return this.budget.limit === Infinity ? 0 : this.budget.hold(consumerOf(row), failed);
  }

  /** Whether the budget holds work back, and nothing else has run since the loops were last idle. */
  get isFutile(): boolean {
    return this.budget.isThrottled && !this.overhead.hasPayers && !this.#servesClusters;
  }

  /** Nothing is due. Returns whether the run must end, whatever notifications have arrived. */
  idle(): boolean {
    const { isFutile } = this;
    if (isFutile) this.#pausedUntil = this.#now + FUTILE_PAUSE_MS;
    this.overhead.settle();
    return isFutile;
  }

  /** After a change of the Cluster's spec. Returns whether there is anything to try again. */
  async retry(generation: number): Promise<boolean> {
    const isHealthy = JSON.stringify(this.#health) === '{}' && this.#stored.reported === undefined;
    if (isHealthy || generation === this.#stored.generation) return false;
    this.#restart();
    this.#setAside.releaseAll();
    this.#pausedUntil = 0;
    // The report is repeated for the new generation.
    Object.assign(this.#stored, { generation, reported: '' });
    await this.attempts.rest();
    return true;
  }

  /** Ends a run, and returns when another is needed. Never throws. */
  async end(): Promise<number> {
    this.overhead.settle();
    try {
      await this.#report().finally(() => this.attempts.rest());
      return Infinity;
    } catch (error) {
      logPlatformError('reporting on the control loops', error);
      return this.#now + REPORT_RETRY_MS;
    }
  }

  #restart(): void {
    this.attempts.pardon();
    this.#stored.stoppedAt = undefined;
  }

  get #health(): LoopHealth {
    const stopped = this.attempts.isHopeless(LOAD) ? 'loading' : 'items';
    return {
      setAside: this.#setAside.isEmpty ? undefined : this.#setAside.names,
      stopped: this.#stored.stoppedAt === undefined ? undefined : stopped,
      throttledAt: this.budget.isThrottled ? this.budget.limit : undefined,
    };
  }

  async #report(): Promise<void> {
    const { reportHealth } = this.#connection;
    const health = this.#health;
    const text = JSON.stringify(health);
    if (text === (this.#stored.reported ?? '{}') || this.attempts.isHopeless(REPORT)) return;
    if (!(await this.attempts.run(REPORT, () => reportHealth(health))) && text !== '{}') return;
    this.#stored.reported = text === '{}' ? undefined : text;
    await this.checkpoint.write().catch((error: unknown) => {
      this.#stored.reported = '';
      throw error;
    });
  }
}
