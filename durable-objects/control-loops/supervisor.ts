import type { LoopHealth } from '../../src/apiserver/tenants/conditions.ts';
import type { Cluster } from '../../src/controllers/cluster.ts';
import type { LoopConnection } from '../../src/controllers/connection.ts';
import type { Row } from '../../src/controllers/work-queue.ts';
import { logPlatformError } from '../../src/protocol/platform-errors.ts';
import { Attempts, attemptKey } from './attempts.ts';
import { ClusterRuns } from './cluster-runs.ts';
import { WAKE_COST } from './costs.ts';
import { keyOfRow, SetAside } from './set-aside.ts';
import type { StoredState } from './stored-state.ts';
import type { TrialQueue } from './trial-queue.ts';
import { priorityOf, WriteBudget } from './write-budget.ts';

/** What precedes the items of a pass: reading the outbox, and loading the policy and the settings. */
const LOAD = attemptKey('load');
const REPORT = attemptKey('report');
const REPORT_RETRY_MS = 60_000;
/** `default` and `system` may have nobody to restart their loops. */
const BUILT_IN_STOP_MS = 600_000;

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
  readonly clusterRuns: ClusterRuns;
  readonly #connection: LoopConnection;
  readonly #setAside: SetAside;
  readonly #stored: Stored;
  /** Lets one run read a limit that may have been raised. */
  #mayProbe = false;

  constructor(state: StoredState, connection: LoopConnection, trials: TrialQueue) {
    this.#connection = connection;
    const isEmpty = (): boolean => Object.values(this.#stored).every((value) => value === undefined);
    this.#stored = state.part('supervisor', () => (isEmpty() ? undefined : this.#stored)) ?? {};
    this.attempts = new Attempts(state, trials, () => this.#now, !this.#servesClusters);
    this.budget = new WriteBudget(state, () => this.#now);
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
    return this.#connection.isBuiltIn ? stoppedAt + BUILT_IN_STOP_MS : Infinity;
  }

  /** Setting work aside and holding it back go by which rows there are. */
  get allowsUnconfirmedReads(): boolean {
    return this.#setAside.isEmpty && this.budget.throttledAt === undefined;
  }

  /** Begins a run, unless it has to wait: then returns until when. Tasks that have started may finish on a spent budget. */
  async begin(hasTasks: boolean): Promise<number | undefined> {
    const { attempts, budget } = this;
    if (this.#stored.stoppedAt !== undefined && this.#stoppedUntil <= this.#now) this.#restart();
    if (attempts.isHopeless(LOAD) || (attempts.exhausted && !this.#servesClusters))
      this.#stored.stoppedAt ??= this.#now;
    const funded = hasTasks || this.#mayProbe || this.#servesClusters ? 0 : budget.readyAt('essential');
    if (funded > 0) budget.setThrottled(true);
    const until = Math.max(this.#stoppedUntil, attempts.notBefore, funded);
    if (until > this.#now) return until;
    this.#mayProbe = false;
    budget.charge('essential', WAKE_COST);
    return undefined;
  }

  load<T>(work: () => Promise<T>): Promise<T> {
    return this.attempts.run(LOAD, work);
  }

  /** Brings back items that were set aside. Returns whether the outbox must be read again. */
  async review(cluster: Cluster, rows: readonly Row[]): Promise<boolean> {
    if (this.#setAside.isEmpty) return false;
    if (rows.length === 0 && (await this.#connection.isServing?.()) === false) return false;
    return this.#setAside.review(cluster, rows);
  }

  /** Whether the row is to be removed without running. `lastRow` is the newest that has been read. */
  async discards(cluster: Cluster, row: Row, lastRow: number): Promise<boolean> {
    if (!this.#setAside.has(row) && this.attempts.isHopeless(keyOfRow(row)))
      await this.#setAside.add(cluster, row, lastRow);
    return this.#setAside.has(row);
  }

  /** When the budget lets the row's item start; 0 if it does now. `failed`: its last run may have been refused a write. */
  heldUntil({ loop }: Row, failed = false): number {
    const priority = priorityOf(loop);
    const until = this.budget.readyAt(failed && priority === 'cleanup' ? 'ordinary' : priority);
    if (until > 0) this.budget.setThrottled(true);
    return until;
  }

  /** After a change of the Cluster's spec. Returns whether there is anything to try again. */
  async retry(generation: number): Promise<boolean> {
    const isHealthy = JSON.stringify(this.#health) === '{}' && this.#stored.reported === undefined;
    if ((isHealthy && this.budget.readyAt('ordinary') === 0) || generation === this.#stored.generation) return false;
    this.#restart();
    this.#setAside.releaseAll();
    this.#mayProbe = true;
    // The report is repeated for the new generation.
    Object.assign(this.#stored, { generation, reported: '' });
    await this.attempts.rest();
    return true;
  }

  /** Ends a run, and returns when another is needed. Never throws. */
  async end(): Promise<number> {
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
      throttledAt: this.budget.throttledAt,
    };
  }

  async #report(): Promise<void> {
    const { reportHealth } = this.#connection;
    const health = this.#health;
    const text = JSON.stringify(health);
    if (text === (this.#stored.reported ?? '{}') || reportHealth === undefined || this.attempts.isHopeless(REPORT))
      return;
    if ((await this.attempts.run(REPORT, () => reportHealth(health))) || text === '{}')
      this.#stored.reported = text === '{}' ? undefined : text;
  }
}
