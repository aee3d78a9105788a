import { ClusterScheduler } from '../../src/management/lifecycle/scheduler.ts';
import { EpochEndedError, FIRST_EPOCH } from '../../src/protocol/epoch.ts';
import type { Operation } from '../../src/protocol/keyspace.ts';
import { logPlatformError } from '../../src/protocol/platform-errors.ts';
import { within } from '../../src/protocol/within.ts';
import { attemptKey } from './attempts.ts';
import type { LoopConnection } from './connection.ts';
import { handleRow, queueNames, rowOf } from './dispatch.ts';
import { fenced } from './fenced.ts';
import { QueueMeter } from './queue-meter.ts';
import { keyOfRow } from './set-aside.ts';
import { SizeReporter } from './size-reporter.ts';
import { StoredState } from './stored-state.ts';
import { Supervisor } from './supervisor.ts';
import { Task } from './task.ts';
import { TrialQueue } from './trial-queue.ts';
import { type Entry, type Row, WorkQueue } from './work-queue.ts';

/** Items handled side by side. */
const PARALLEL = 8;
const RETRY_MS = 5_000;
/** A run continues from an alarm after this time or this many steps: the platform limits each invocation. */
const RUN_MS = 20_000;
const RUN_STEPS = 500;
/** What a run of the Cluster controller counts as. */
const STEPS_PER_CLUSTER = 10;
/** The alarm that takes up work left by a turn that never ended. */
const BACKSTOP = 30_000;
/** Users choose deadlines, and `setAlarm` rejects times that are too far away. */
const FARTHEST_ALARM_MS = 20 * 365 * 86_400_000;
/** Items that one write records as started. All of them are suspect after a crash. */
const RECORDED_ITEMS = 64;
/** How far the outbox is searched for essential work while the budget is spent. */
const MAX_HELD_ROWS = 5_000;

/**
 * The controllers of one tenant that a cluster is broken without, as a Durable Object that is awake only while there
 * is work. The leader writes work into the outbox in the same apply as its cause and pokes this object; an alarm takes
 * up what has to wait, and is the backstop for a poke or a process that was lost. It stores the alarm, the size
 * that it last reported, and the state of its {@link Supervisor}.
 */
export class ControlLoopsObject {
  readonly #ctx: DurableObjectState;
  readonly #connection: LoopConnection;
  #queue = new WorkQueue();
  /** In which the queue's rows were read. */
  #epoch = FIRST_EPOCH.revision;
  readonly #meter = new QueueMeter(() => this.#now());
  /** Only in `system`. */
  readonly #clusters: ClusterScheduler | undefined;
  readonly #size: SizeReporter | undefined;
  readonly #state: Promise<StoredState>;
  readonly #supervisor: Promise<Supervisor>;
  /** When the alarm is known to go off. */
  #alarm: number | undefined;
  #running = false;
  #poked = false;
  #purged = false;
  #wake: (() => void) | undefined;
  #allowance = { until: 0, steps: 0 };

  constructor(ctx: DurableObjectState, connection: LoopConnection, trials: TrialQueue = new TrialQueue()) {
    this.#ctx = ctx;
    this.#connection = connection;
    const { deployment, sizeReports } = connection;
    this.#state = StoredState.open(ctx.storage);
    this.#supervisor = this.#state.then((state) => new Supervisor(state, connection, trials));
    this.#clusters =
      deployment &&
      new ClusterScheduler(
        deployment,
        () => this.#poke(),
        async (_, name) => (await this.#supervisor).clusterRuns.reconcile(deployment, name),
      );
    this.#size = sizeReports && new SizeReporter(ctx.storage, sizeReports);
  }

  /** `/purge`, `/stats`, `/report-sizes`, `/retry`, or a poke, which gets its response before the work is done. */
  async fetch(request: Request): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    if (pathname === '/purge') return this.#purge();
    if (pathname === '/stats') return this.#stats();
    if (pathname === '/retry') return this.#retry(Number(searchParams.get('generation')));
    if (pathname === '/report-sizes') {
      await this.#size?.enable();
      return new Response(null, { status: 204 });
    }
    const size = Number(searchParams.get('size'));
    if (this.#size !== undefined && size > 0) this.#ctx.waitUntil(this.#size.note(size));
    this.#queue.notify(this.#now());
    this.#ctx.waitUntil(this.#run());
    return new Response(null, { status: 202 });
  }

  async alarm(): Promise<void> {
    this.#alarm = undefined;
    await this.#run();
  }

  /** For a scrape. Reporting only then costs a cluster that nobody monitors nothing. */
  async #stats(): Promise<Response> {
    await this.#connection.reportMetrics?.();
    return Response.json(this.#meter.stats(queueNames, this.#queue.due(this.#now())));
  }

  /** The work starts from an alarm, because the caller is already deep in a chain of invocations. */
  async #retry(generation: number): Promise<Response> {
    if (await (await this.#supervisor).retry(generation)) {
      this.#queue.wake(this.#now());
      this.#poke();
      await this.#arm(this.#now());
    }
    return new Response(null, { status: 204 });
  }

  /** For a deleted tenant. A run in progress stores nothing more. */
  async #purge(): Promise<Response> {
    this.#purged = true;
    this.#size?.stop();
    (await this.#state).stop();
    await this.#ctx.storage.deleteAlarm();
    await this.#ctx.storage.deleteAll();
    return new Response(null, { status: 204 });
  }

  #now(): number {
    return this.#connection.now().getTime();
  }

  get #exhausted(): boolean {
    return this.#allowance.steps <= 0 || this.#now() >= this.#allowance.until;
  }

  get #nextDue(): number {
    return Math.min(this.#queue.nextDue, this.#clusters?.nextDue ?? Infinity);
  }

  #poke(): void {
    this.#poked = true;
    this.#wake?.();
  }

  /** Keeps the invocation open for the Cluster controller, until a run ends, a poke arrives or something is due. */
  async #awaitClusters(): Promise<void> {
    const woken = new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
    await within(Math.min(this.#nextDue, this.#allowance.until) - this.#now(), woken).catch(() => this.#poke());
  }

  /** Runs while anything is due. Never throws: an alarm that fails six times is dropped by the platform. */
  async #run(): Promise<void> {
    this.#poke();
    if (this.#running || this.#purged) return;
    this.#running = true;
    this.#allowance = { until: this.#now() + RUN_MS, steps: RUN_STEPS };
    const supervisor = await this.#supervisor;
    const next = await this.#work(supervisor).catch((error: unknown) => {
      logPlatformError('control loops', error);
      this.#poked = false;
      return this.#now() + RETRY_MS;
    });
    const again = await supervisor.end();
    this.#running = false;
    await this.#rearm(this.#poked ? this.#now() : Math.min(next, again));
  }

  /** Returns when there is more to do. */
  async #work(supervisor: Supervisor): Promise<number> {
    const notBefore = await supervisor.begin(this.#queue.hasTasks);
    if (notBefore !== undefined) {
      this.#poked = false;
      return notBefore;
    }
    while (this.#poked && !this.#exhausted) {
      this.#poked = false;
      if (await this.#pass(supervisor)) this.#poked = true;
      if (!this.#poked && this.#clusters?.busy) await this.#awaitClusters();
    }
    return Math.min(this.#nextDue, supervisor.budget.nextChange);
  }

  /** Sets the alarm to the next time that something is due. Where nothing is, it must not wake a shard that sleeps. */
  async #rearm(next: number): Promise<void> {
    // A leftover backstop would wake a hibernated object, which would try every waiting item and set the next one.
    if (next < Infinity && next !== this.#alarm) this.#alarm = undefined;
    if (next < Infinity) await this.#arm(next);
    else if (this.#alarm !== undefined) {
      this.#alarm = undefined;
      await this.#ctx.storage.deleteAlarm();
    }
  }

  /** Makes sure that the alarm goes off by then. */
  async #arm(at: number): Promise<void> {
    const now = this.#now();
    if (this.#purged || (this.#alarm !== undefined && this.#alarm > now && this.#alarm <= at)) return;
    this.#alarm = Math.min(Math.max(at, now + 1), now + FARTHEST_ALARM_MS);
    await this.#ctx.storage.setAlarm(this.#alarm);
  }

  /** Hands the rows of Clusters to their scheduler, and returns the others. */
  async #readOutbox({ budget, connections }: Supervisor): Promise<Row[]> {
    const clusters = this.#clusters;
    const most = clusters === undefined && budget.readyAt('ordinary') > 0 ? MAX_HELD_ROWS : Infinity;
    const limit = Math.min(this.#queue.window, most) + (clusters?.heldRows ?? 0);
    const outbox = connections.essential.keyspace.work(limit);
    if (clusters !== undefined) {
      const started = await clusters.poll(outbox.then((rows) => rows.filter(({ loop }) => loop === 'cluster')));
      this.#allowance.steps -= started * STEPS_PER_CLUSTER;
      if (clusters.busy) await this.#arm(this.#now() + BACKSTOP);
    }
    return (await outbox).flatMap(rowOf);
  }

  /** The entries to advance, and the rows that can be removed. Undefined if there is nothing to do. */
  async #load(supervisor: Supervisor): Promise<{ due: Entry[]; finished: number[] } | undefined> {
    const rows = await this.#readOutbox(supervisor);
    if (await supervisor.review(rows)) return { due: [], finished: [] };
    if (rows.length === 0) supervisor.budget.setThrottled(false);
    const finished = this.#queue.update(rows, this.#now());
    const entries = this.#queue.due(this.#now());
    if (entries.length + finished.length === 0) return undefined;
    await this.#arm(this.#now() + BACKSTOP);
    const epoch = (await this.#connection.refresh?.()) ?? this.#epoch;
    if (epoch !== this.#epoch) {
      // The rows, and the tasks and delays that belong to them, may be from before a restore.
      [this.#epoch, this.#queue] = [epoch, new WorkQueue()];
      return { due: [], finished: [] };
    }
    supervisor.budget.setRate(this.#connection.config.limits?.controllerWritesPerHour ?? Infinity);
    const lastRow = rows.reduce((last, { id }) => Math.max(last, id), 0);
    const due: Entry[] = [];
    for (const entry of entries) {
      if (await supervisor.discards(entry, lastRow)) finished.push(entry.id);
      else due.push(entry);
    }
    return { due: supervisor.budget.throttledAt === undefined ? due : shuffled(due, this.#now()), finished };
  }

  /** Advances every due item by one step. Returns whether there was anything to do. */
  async #pass(supervisor: Supervisor): Promise<boolean> {
    const loaded = await supervisor.load(() => this.#load(supervisor));
    if (loaded === undefined) return false;
    const { due, finished } = loaded;
    const advanceAll = async (entries: Entry[]): Promise<void> => {
      const upcoming = (): string[] => entries.slice(0, RECORDED_ITEMS).map(keyOfRow);
      for (let entry = entries.shift(); entry !== undefined; entry = this.#exhausted ? undefined : entries.shift())
        if (await this.#advance(supervisor, entry, upcoming)) finished.push(entry.id);
    };
    const { suspect = [], healthy = [] } = Object.groupBy(due, (entry) =>
      supervisor.attempts.isSuspect(keyOfRow(entry)) ? 'suspect' : 'healthy',
    );
    await advanceAll(suspect);
    await Promise.all(Array.from({ length: PARALLEL }, () => advanceAll(healthy)));
    if (finished.length > 0) await this.#acknowledge(supervisor, finished);
    return true;
  }

  async #acknowledge({ connections }: Supervisor, ids: number[]): Promise<void> {
    const operations: Operation[] = ids.map((id) => ({ type: 'done', id }));
    try {
      await fenced(connections.essential, this.#epoch).keyspace.propose({ conditions: [], operations });
    } catch (error) {
      if (!(error instanceof EpochEndedError)) throw error;
    }
  }

  /** Returns whether the item is finished. */
  async #advance(supervisor: Supervisor, entry: Entry, upcoming: () => string[]): Promise<boolean> {
    const hold = (failed: boolean): boolean => {
      const until = supervisor.heldUntil(entry, failed);
      if (until > 0) this.#queue.hold(entry, until, this.#now());
      return until > 0;
    };
    if (entry.task === undefined && hold(false)) return false;
    this.#allowance.steps--;
    const connection = fenced(supervisor.connectionFor(entry), this.#epoch);
    entry.task ??= new Task((pause) =>
      this.#meter.run(entry, connection.metrics, () => handleRow(entry, connection, pause)),
    );
    const outcome = await supervisor.attempts.run(keyOfRow(entry), () => entry.task!.advance(), {
      upcoming,
      isFinished: (result) => result !== 'paused',
    });
    const isFinished = this.#queue.settle(entry, outcome, this.#now());
    if (outcome === 'later') hold(true);
    return isFinished;
  }
}

/** In their usual order, the same items would use up every batch of the budget. */
function shuffled(entries: Entry[], seed: number): Entry[] {
  const ranked = entries.map((entry) => ({ entry, rank: attemptKey(seed, entry.id) }));
  return ranked.sort((a, b) => (a.rank < b.rank ? -1 : 1)).map(({ entry }) => entry);
}
