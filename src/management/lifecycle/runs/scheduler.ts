import type { Deployment } from '../../../apiserver/tenants/tenant.ts';
import { logPlatformError } from '../../../protocol/platform-errors.ts';
import type { Keyspace, Operation } from '../../../protocol/storage/keyspace.ts';
import { backoff } from '../../../util/delay.ts';
import type { RunResult } from '../../operations.ts';
import { admitRuns, type Slot } from './slots.ts';
import { type RunTarget, readTargets } from './target.ts';
import { replaceTimers, type Timer, timersAfter, timersOf } from './timers.ts';

/** Stores acknowledgements and timers. */
type Writer = Pick<Keyspace, 'propose'>;

const FIRST_RETRY_MS = 500;
const MAX_RETRY_MS = 600_000;
/** The pause after `system` itself failed, when no timer can be stored. */
const OUTAGE_RETRY_MS = 1_000;
/** Every poll reads the outbox from its start, so more rows than this are exchanged for timers. */
const MAX_HELD_ROWS = 64;
const ROWS_PER_BATCH = 500;
/** Cluster objects per read. Each can have 256 KiB. */
const TARGETS_PER_READ = 32;

/** An outbox row whose item is a cluster's name. */
interface Row {
  id: number;
  item: string;
}

type Trigger = 'change' | 'timer';

/** A cluster that has a run, or waits for one. */
interface Entry {
  name: string;
  /** Its rows in the last read of the outbox. */
  rows: number[];
  target?: RunTarget | undefined;
  /** Why it needs another run. */
  trigger?: Trigger | undefined;
  run?: Run | undefined;
}

interface Run extends Slot {
  entry: Entry;
  stop: RunTarget['stop'];
  phase: 'running' | 'storing' | 'ended';
  /** Set if the cluster had or has a timer. */
  dueAt?: number | undefined;
}

type Dispatch = (target: RunTarget) => Promise<RunResult>;

/**
 * Dispatches runs for changed and due clusters. A cluster has one run at a time, except that a stop supersedes the run in
 * progress. Each entry has a row or a timer until the batch that stores its next timer, so a crash loses no work.
 */
export class ClusterScheduler {
  readonly #writer: Writer;
  readonly #deployment: Deployment;
  readonly #requestPoll: () => void;
  readonly #dispatch: Dispatch;
  /** In order of arrival. */
  readonly #entries = new Map<string, Entry>();
  /** The entries whose target must be read before their next run. */
  readonly #unread = new Set<Entry>();
  /** Includes superseded runs, which count against their owner until they end. */
  readonly #runs = new Set<Run>();
  /** The earliest timer of a cluster without an entry, or 0 if it has to be read. */
  #firstTimer = 0;
  /** The timers up to this one have an entry. */
  #lastTimer: Timer | undefined;
  #firstExpiry = Infinity;
  #pausedUntil = 0;
  #heldRows = 0;

  constructor(
    deployment: Deployment,
    requestPoll: () => void,
    dispatch: Dispatch,
    writer: Writer = { propose: (batch) => deployment.system.keyspace().propose(batch) },
  ) {
    this.#writer = writer;
    this.#deployment = deployment;
    this.#requestPoll = requestPoll;
    this.#dispatch = dispatch;
  }

  get busy(): boolean {
    return this.#runs.size > 0;
  }

  /** Outbox rows that have been seen. The caller reads that many more. */
  get heldRows(): number {
    return this.#heldRows;
  }

  /** When to poll again if no run ends before. */
  get nextDue(): number {
    return this.#pausedUntil || Math.min(this.#firstTimer, this.#firstExpiry);
  }

  /** Starts runs without waiting for them, and returns their number. `outbox` is a read that has just been sent. */
  async poll(outbox: Promise<Row[]>): Promise<number> {
    // A run that ends during the reads stays listed, because they may still show its rows and its old timer.
    for (const run of this.#runs) if (run.phase === 'ended') this.#release(run);
    const rows = await outbox;
    if (this.#now() < this.#pausedUntil) return 0;
    this.#pausedUntil = 0;
    const before = this.#runs.size;
    try {
      const hasNewRows = this.#takeRows(rows);
      if (this.#firstTimer <= this.#now()) await this.#takeTimers();
      await this.#readTargets();
      this.#noteExpiries();
      this.#startRuns();
      if (rows.length > MAX_HELD_ROWS) await this.#shortenOutbox(rows.slice(0, ROWS_PER_BATCH));
      // Another owner's rows may follow those that were read.
      if (hasNewRows || this.#unread.size > 0) this.#requestPoll();
    } catch (error) {
      this.#pause(error);
    }
    return this.#runs.size - before;
  }

  #now(): number {
    return this.#deployment.now().getTime();
  }

  #pause(error: unknown): void {
    logPlatformError('cluster controller', error);
    this.#pausedUntil = this.#now() + OUTAGE_RETRY_MS;
  }

  #enqueue(name: string, trigger: Trigger): void {
    const entry = this.#entries.get(name) ?? { name, rows: [] };
    if (entry.trigger !== 'change') entry.trigger = trigger;
    this.#entries.set(name, entry);
    this.#unread.add(entry);
  }

  #release(run: Run): void {
    const { entry, dueAt = Infinity } = run;
    this.#runs.delete(run);
    // An object of an earlier release does not fence a superseded run, so another run checks what it has left.
    let trigger: Trigger | undefined = 'timer';
    if (entry.run === run) {
      this.#entries.delete(entry.name);
      this.#unread.delete(entry);
      if (run.dueAt !== undefined) this.#firstTimer = 0;
      trigger = entry.trigger ?? (dueAt <= this.#now() ? 'timer' : undefined);
    }
    if (trigger !== undefined) this.#enqueue(entry.name, trigger);
    // After a step back of the clock, a new timer sorts before those that were read.
    if (this.#entries.size === 0 || this.#now() < (this.#lastTimer?.dueAt ?? 0)) this.#lastTimer = undefined;
  }

  /** Returns whether any row is new. */
  #takeRows(rows: Row[]): boolean {
    let hasNew = false;
    for (const [name, own] of Map.groupBy(rows, ({ item }) => item)) {
      const known = new Set(this.#entries.get(name)?.rows);
      if (own.every(({ id }) => known.has(id))) continue;
      hasNew = true;
      this.#enqueue(name, 'change');
      this.#entries.get(name)!.rows = own.map(({ id }) => id);
    }
    this.#heldRows = rows.length;
    return hasNew;
  }

  async #takeTimers(): Promise<void> {
    for await (const timer of timersAfter(this.#deployment.system.keyspace(), this.#lastTimer)) {
      if (timer.dueAt > this.#now()) {
        this.#firstTimer = timer.dueAt;
        return;
      }
      if (!this.#entries.has(timer.name)) this.#enqueue(timer.name, 'timer');
      this.#lastTimer = timer;
    }
    this.#firstTimer = Infinity;
  }

  async #readTargets(): Promise<void> {
    const entries = [...this.#unread].slice(0, TARGETS_PER_READ);
    const names = entries.map(({ name }) => name);
    const targets = names.length > 0 ? await readTargets(this.#deployment, names) : [];
    for (const [index, entry] of entries.entries()) {
      entry.target = targets[index];
      this.#unread.delete(entry);
    }
  }

  /** A cluster whose run waits or hangs may have no timer for its expiry yet. */
  #noteExpiries(): void {
    const now = this.#now();
    this.#firstExpiry = Infinity;
    for (const entry of this.#entries.values()) {
      const { target } = entry;
      if (target === undefined || target.stop === 'deletion') continue;
      if (target.expiresAt > now) this.#firstExpiry = Math.min(this.#firstExpiry, target.expiresAt);
      else [entry.target, entry.trigger] = [{ ...target, stop: 'deletion' }, entry.trigger ?? 'timer'];
    }
  }

  #startRuns(): void {
    const waiting = [...this.#entries.values()].flatMap((entry): Run[] => {
      const { trigger, run, target: { stop, owner } = {} } = entry;
      const supersedes = stop !== undefined && stop !== run?.stop && run?.phase === 'running';
      if (trigger === undefined || this.#unread.has(entry) || (run !== undefined && !supersedes)) return [];
      return [{ entry, owner, stop, lane: stop === undefined ? trigger : 'stop', phase: 'running' }];
    });
    for (const run of admitRuns(waiting, [...this.#runs])) {
      this.#runs.add(run);
      this.#run(run)
        .catch((error: unknown) => {
          run.dueAt = 0;
          this.#pause(error);
        })
        .finally(() => {
          run.phase = 'ended';
          this.#requestPoll();
        });
    }
  }

  /** A run replaces all timers of its cluster when it ends, so a cluster with a run keeps its newest row instead. */
  async #shortenOutbox(rows: Row[]): Promise<void> {
    const operations: Operation[] = [];
    for (const [name, own] of Map.groupBy(rows, ({ item }) => item)) {
      const entry = this.#entries.get(name)!;
      const removed = new Set((entry.run === undefined ? own : own.slice(0, -1)).map(({ id }) => id));
      entry.rows = entry.rows.filter((id) => !removed.has(id));
      operations.push(...[...removed].map(done));
      if (entry.run === undefined) operations.push(...replaceTimers([], { name, dueAt: 0, failures: 0 }));
    }
    if (operations.length > 0) await this.#writer.propose({ conditions: [], operations });
  }

  async #run(run: Run): Promise<void> {
    const { entry } = run;
    const { name, rows, target, trigger } = entry;
    [entry.run, entry.trigger] = [run, undefined];
    const { dueAt, failed } = await this.#resultFor(target);
    if (entry.run !== run) return;
    run.phase = 'storing';
    const keyspace = this.#deployment.system.keyspace();
    const timers = await timersOf(keyspace, name);
    const earlierFailures = trigger === 'change' ? 0 : (timers[0]?.failures ?? 0);
    const retryAt = failed ? this.#now() + backoff(FIRST_RETRY_MS, earlierFailures, MAX_RETRY_MS) : Infinity;
    const next = { name, dueAt: Math.min(dueAt, retryAt), failures: failed ? earlierFailures + 1 : 0 };
    const operations = [...rows.map(done), ...replaceTimers(timers, next)];
    if (operations.length > 0) await this.#writer.propose({ conditions: [], operations });
    if (timers.length > 0 || next.dueAt < Infinity) run.dueAt = next.dueAt;
  }

  async #resultFor(target: RunTarget | undefined): Promise<RunResult> {
    if (target === undefined) return { dueAt: Infinity };
    return this.#dispatch(target).catch((error: unknown) => {
      logPlatformError('cluster controller', error);
      return { dueAt: target.stop === 'deletion' ? Infinity : target.expiresAt, failed: true };
    });
  }
}

const done = (id: number): Operation => ({ type: 'done', id });
