import { handleRow, rowOf } from '../../src/controllers/dispatch.ts';
import { Congestion } from '../../src/controllers/runtime/congestion.ts';
import type { LoopConnection } from '../../src/controllers/runtime/connection.ts';
import { resultOf } from '../../src/controllers/runtime/outcome.ts';
import { type Job, STALL_MS, StepPool } from '../../src/controllers/runtime/step-pool.ts';
import { type Pause, Task } from '../../src/controllers/runtime/task.ts';
import { type Entry, type Row, type StoredDelay, WorkQueue } from '../../src/controllers/runtime/work-queue.ts';
import { ClusterScheduler } from '../../src/management/lifecycle/runs/scheduler.ts';
import { logPlatformError } from '../../src/protocol/platform-errors.ts';
import { QUEUES } from '../../src/protocol/services/control-loops.ts';
import { GENERATION_HEADER, ReplacedError } from '../../src/protocol/services/loops-generation.ts';
import type { Revision } from '../../src/protocol/storage/keyspace.ts';
import { storageErrorCode } from '../../src/protocol/storage/storage-error.ts';
import { within } from '../../src/protocol/within.ts';
import { isFromFuture } from '../../src/util/elapsed.ts';
import { Acknowledgements } from './acknowledgements.ts';
import { LoopAlarm } from './alarm.ts';
import { attemptKey } from './attempts.ts';
import { consumerOf } from './budget/consumers.ts';
import { COST_PER_OUTBOX_ROW, READ_COST } from './budget/costs.ts';
import { BudgetWarnings } from './budget/warnings.ts';
import type { Account } from './budget/write-budget.ts';
import { openState } from './checkpoint.ts';
import { EventSink } from './event-sink.ts';
import { QueueMeter } from './queue-meter.ts';
import { RunFactory } from './run-factory.ts';
import { keyOfRow } from './set-aside.ts';
import { SizeReporter } from './size-reporter.ts';
import { Standby } from './standby.ts';
import type { StoredState } from './stored-state.ts';
import { Supervisor } from './supervisor.ts';
import { TrialQueue } from './trial-queue.ts';

const RETRY_MS = 5_000;
/** Once all runs have failed for this long, notifications fail too, so that the leader replaces the object. */
const UNHEALTHY_MS = 10_000;
/** A run continues from an alarm after this time or this many steps: the platform limits each invocation. */
const RUN_MS = 20_000;
const RUN_STEPS = 500;
/** No pass begins with fewer steps left. Pods that an exhausted pass has divided would go through a rollout apart. */
const PASS_STEPS = 50;
/** What a run of the Cluster controller counts as. */
const STEPS_PER_CLUSTER = 10;
/** The alarm that takes up work left by a turn that never ended. */
const BACKSTOP = 30_000;
/** Steps that make no progress for this long are waiting for a commit, and the next pass starts beside them. */
const QUIET_MS = 5;
/** Items that one write records as started. All of them are suspect after a crash. */
const RECORDED_ITEMS = 64;
/** How far the outbox is searched for other work while the budget holds some back. */
const MAX_HELD_ROWS = 50_000;
/** Rows that only repeat held items are removed in batches of this size. */
const MAX_REPEATED_ROWS = 200;

/**
 * The controllers of one tenant that a cluster is broken without, as a Durable Object that is awake only while there
 * is work. The leader writes work into the outbox in the same apply as its cause and pokes this object; an alarm takes
 * up what has to wait, and is the backstop for a poke or a process that was lost. It stores the alarm, the size
 * that it last reported, the delays of its queue, its controllers' notes and the state of its {@link Supervisor}.
 */
export class ControlLoopsObject {
  readonly #ctx: DurableObjectState;
  readonly #connection: LoopConnection;
  #queue = new WorkQueue();
  readonly #runs: RunFactory;
  readonly #meter = new QueueMeter(() => this.#now());
  /** Only in `system`. */
  readonly #clusters: ClusterScheduler | undefined;
  readonly #size: SizeReporter;
  readonly #state: Promise<StoredState>;
  readonly #supervisor: Promise<Supervisor>;
  readonly #alarm: LoopAlarm;
  readonly #standby: Standby | undefined;
  readonly #acknowledgements = new Acknowledgements();
  readonly #congestion = new Congestion(() => this.#now());
  readonly #events = new EventSink(this.#congestion, () => this.#wake?.());
  readonly #pool = new StepPool({
    now: () => this.#now(),
    mayStart: () => !this.#exhausted,
    limitOf: (queue) => this.#congestion.stepLimitOf(queue),
    ended: (isLate) => (isLate ? this.#ctx.waitUntil(this.#run(false)) : this.#wake?.()),
  });
  readonly #usesTimers: boolean;
  #running = false;
  #poked = false;
  #purged = false;
  #failingSince = Infinity;
  /** Called once the object has erased itself, because another generation is in force. */
  onReplaced: (() => void) | undefined;
  #wake: (() => void) | undefined;
  #allowance = { until: 0, steps: 0 };

  /** `usesTimers` requires that the connection's clock is the real one. */
  constructor(
    ctx: DurableObjectState,
    connection: LoopConnection,
    trials: TrialQueue = new TrialQueue(),
    usesTimers = false,
  ) {
    this.#ctx = ctx;
    this.#connection = connection;
    this.#usesTimers = usesTimers;
    this.#runs = new RunFactory(connection, ctx.storage, this.#events, this.#congestion, () => !this.#purged);
    const { deployment, sizeReports } = connection;
    this.#state = openState(ctx.storage, connection);
    this.#alarm = new LoopAlarm(
      ctx.storage,
      () => this.#now(),
      usesTimers ? () => ctx.waitUntil(this.#run()) : undefined,
    );
    const setStandby = usesTimers ? connection.succession.setStandby : undefined;
    this.#standby = setStandby && new Standby(setStandby, ctx.storage.getAlarm().then(Boolean));
    this.#supervisor = this.#state.then((state) => {
      this.#restoreQueue(state);
      const supervisor = new Supervisor(state, connection, trials);
      const warnings = new BudgetWarnings(state, supervisor.budget, (account) =>
        this.#runs.client(supervisor, { account }),
      );
      supervisor.budget.onUse = () => {
        warnings.check(this.#now());
        supervisor.checkpoint.writeIfDue(this.#now());
      };
      if (supervisor.budget.hasObsoleteHolds) this.#queue.wake(this.#now());
      return supervisor;
    });
    this.#clusters =
      deployment &&
      new ClusterScheduler(
        deployment,
        () => this.#poke(),
        async (target) => (await this.#supervisor).clusterRuns.dispatch(deployment, target),
        connection.keyspace,
      );
    this.#size = new SizeReporter(ctx.storage, sizeReports);
  }

  /** Rejects if the stored state cannot be read. The instance is then of no use. */
  async loaded(): Promise<void> {
    await this.#supervisor;
  }

  #restoreQueue(state: StoredState): void {
    let saved: { epoch: Revision; delays: StoredDelay[]; at?: number } | undefined;
    saved = state.part('queue', () => {
      const [{ epoch }, delays] = [this.#runs, this.#queue.delays(this.#now())];
      // A new time alone is not worth a row.
      const at = String(delays) === String(saved?.delays) ? saved?.at : this.#now();
      saved = delays.length > 0 ? { epoch, delays, at } : undefined;
      return saved;
    });
    if (saved === undefined || isFromFuture(saved.at ?? 0, this.#now())) return;
    this.#runs.enter(saved.epoch);
    this.#queue = new WorkQueue(saved.delays);
  }

  /** `/purge`, `/stats`, `/report-sizes`, `/retry`, or a poke, which gets its response before the work is done. */
  async fetch(request: Request): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    if (pathname === '/purge') return this.#purge().finally(() => this.#standby?.cover(Infinity, this.#now()));
    if (pathname === '/stats') return this.#stats();
    if (pathname === '/retry') return this.#retry(Number(searchParams.get('generation')));
    if (pathname === '/report-sizes') {
      await this.#size.enable();
      return new Response(null, { status: 204 });
    }
    const size = Number(searchParams.get('size'));
    const shard = searchParams.get('shard') ?? undefined;
    if (size > 0) this.#ctx.waitUntil(this.#size.note(size, shard));
    // The leader of `main` then notifies of the rows.
    if (shard !== undefined) {
      await this.#connection.collectWork(shard);
      return new Response(null, { status: 204 });
    }
    this.#alarm.poll(Number(searchParams.get('poll')) || 0);
    this.#ctx.waitUntil(this.#run());
    const headers = { [GENERATION_HEADER]: String(this.#connection.succession.generation) };
    return new Response(null, { status: this.#now() - this.#failingSince < UNHEALTHY_MS ? 202 : 503, headers });
  }

  async alarm(): Promise<void> {
    this.#alarm.fired();
    this.#standby?.alarmFired();
    await this.#run();
  }

  /** For a scrape. Reporting only then costs a cluster that nobody monitors nothing. */
  async #stats(): Promise<Response> {
    await this.#connection.reportMetrics();
    return Response.json(this.#meter.stats(QUEUES, this.#queue.due(this.#now())));
  }

  /** The work starts from an alarm, because the caller is already deep in a chain of invocations. */
  async #retry(generation: number): Promise<Response> {
    if (await (await this.#supervisor).retry(generation)) {
      this.#queue.wake(this.#now());
      this.#poke();
      await this.#alarm.noLaterThan(this.#now());
    }
    return new Response(null, { status: 204 });
  }

  /** For a deleted tenant. A run in progress stores nothing more. */
  async #purge(): Promise<Response> {
    this.#purged = true;
    this.#size.stop();
    (await this.#state).stop();
    await this.#alarm.disable();
    await this.#ctx.storage.deleteAll();
    return new Response(null, { status: 204 });
  }

  /** A leader of an earlier release notifies only the first generation, so the notification is passed on. */
  async #retire({ current }: ReplacedError): Promise<void> {
    await this.#purge();
    this.onReplaced?.();
    await this.#connection.succession.notify(current);
  }

  #now(): number {
    return this.#connection.now().getTime();
  }

  get #exhausted(): boolean {
    return this.#allowance.steps <= 0 || this.#now() >= this.#allowance.until;
  }

  get #mayBeginPass(): boolean {
    return !this.#exhausted && this.#allowance.steps >= PASS_STEPS;
  }

  get #nextDue(): number {
    return Math.min(this.#queue.nextWake, this.#clusters?.nextDue ?? Infinity);
  }

  #poke(): void {
    this.#poked = true;
    this.#wake?.();
  }

  /** Waits for a condition that {@link #wake} announces, at most until `deadline`. Returns whether it holds. */
  async #waitFor(holds: () => boolean, deadline: number): Promise<boolean> {
    while (!holds() && this.#now() < deadline) {
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#wake = resolve;
      await within(deadline - this.#now(), promise).catch(() => undefined);
    }
    return holds();
  }

  /**
   * Runs while anything is due. Slow steps outlast it, and start it again without a new invocation. Never throws: an
   * alarm that fails six times is dropped by the platform.
   */
  async #run(isInvocation = true): Promise<void> {
    this.#poke();
    if (this.#running || this.#purged) return;
    this.#running = true;
    if (isInvocation) this.#allowance = { until: this.#now() + RUN_MS, steps: RUN_STEPS };
    const supervisor = await this.#supervisor;
    const next = await this.#work(supervisor).catch((error: unknown) => {
      logPlatformError('control loops', error);
      this.#poked = false;
      this.#noteFailure(error);
      return error instanceof ReplacedError ? error : this.#now() + RETRY_MS;
    });
    if (next instanceof ReplacedError)
      return this.#retire(next).catch((error: unknown) => logPlatformError('retiring the control loops', error));
    const again = await supervisor.end();
    this.#running = false;
    const backstop = this.#pool.size > 0 ? this.#now() + BACKSTOP : Infinity;
    if (this.#pool.size > 0) this.#ctx.waitUntil(this.#pool.ended);
    const at = this.#poked ? this.#now() : Math.min(next, again, backstop);
    // An object that cannot work leaves its standby to fire.
    if (this.#standby && this.#failingSince === Infinity && !this.#purged)
      this.#ctx.waitUntil(this.#standby.cover(at, this.#now()));
    await this.#alarm.set(at);
  }

  /** Storage does not mend, so an object with a storage error asks for its replacement at once. */
  #noteFailure(error: unknown): void {
    if (storageErrorCode(error) !== 0 && this.#failingSince > 0) {
      this.#failingSince = 0;
      this.#connection.succession.remindLeader().catch((cause) => logPlatformError('reminding the leader', cause));
    }
    this.#failingSince = Math.min(this.#failingSince, this.#now());
  }

  /** Returns when there is more to do. */
  async #work(supervisor: Supervisor): Promise<number> {
    const notBefore = supervisor.begin(this.#nextDue);
    if (notBefore !== undefined) {
      this.#poked = false;
      return notBefore;
    }
    while (this.#poked && this.#mayBeginPass) {
      this.#poked = false;
      const hasWorked = await this.#pass(supervisor);
      this.#poked ||= hasWorked;
      const mustPause = !hasWorked && supervisor.idle();
      // The Cluster controller needs the invocation to stay open.
      if (this.#clusters?.busy) {
        await this.#waitFor(() => this.#poked, Math.min(this.#nextDue, this.#allowance.until));
        this.#poked = true;
      }
      await this.#waitFor(() => this.#poked || this.#events.isIdle, this.#now() + STALL_MS);
      if (mustPause) break;
    }
    return Math.min(this.#nextDue, supervisor.budget.nextChange);
  }

  /** Hands the rows of Clusters to their scheduler, and returns the others. */
  async #readOutbox({ overhead }: Supervisor, window: number, notOlderThan: Revision | undefined): Promise<Row[]> {
    const clusters = this.#clusters;
    const limit = window + (clusters?.heldRows ?? 0);
    const outbox = this.#connection.outbox.work(limit, notOlderThan);
    if (clusters !== undefined) {
      const started = await clusters.poll(outbox.then((rows) => rows.filter(({ loop }) => loop === 'cluster')));
      this.#allowance.steps -= started * STEPS_PER_CLUSTER;
      if (clusters.busy) await this.#alarm.noLaterThan(this.#now() + BACKSTOP);
    }
    const rows = await outbox;
    overhead.charge(READ_COST + rows.length * COST_PER_OUTBOX_ROW);
    return rows.flatMap(rowOf);
  }

  /** While the budget holds work back, the head itself grows past that work. */
  async #readLater({ budget, overhead }: Supervisor, limit: number, after: number): Promise<Row[]> {
    if (budget.isThrottled) return [];
    const rows = await this.#connection.outbox.work(limit, this.#connection.latestRevision(), after);
    overhead.charge(READ_COST + rows.length * COST_PER_OUTBOX_ROW);
    return rows.flatMap(rowOf);
  }

  /**
   * The entries to advance. Undefined if there is nothing to do. Only that needs a quorum: a deposed leader's outbox lacks
   * the newest rows.
   */
  async #load(supervisor: Supervisor): Promise<Entry[] | undefined> {
    const latest = supervisor.allowsUnconfirmedReads ? this.#connection.latestRevision() : undefined;
    const due = latest ? await this.#loadFrom(supervisor, latest) : undefined;
    // Steps that are at work make more, which must not wait for a quorum round.
    if (due === undefined && latest && this.#usesTimers && this.#pool.isBusy) return [];
    return due ?? this.#loadFrom(supervisor, undefined);
  }

  async #loadFrom(supervisor: Supervisor, notOlderThan: Revision | undefined): Promise<Entry[] | undefined> {
    const isConfirmed = notOlderThan === undefined;
    const { budget } = supervisor;
    const acknowledges = (): boolean =>
      isConfirmed && this.#queue.finished.length > (supervisor.isFutile ? MAX_REPEATED_ROWS : 0);
    const window = Math.min(this.#queue.window, budget.isThrottled ? MAX_HELD_ROWS : Infinity);
    const removed = new Set(this.#queue.finished);
    const [read] = await Promise.all([
      this.#readOutbox(supervisor, window, notOlderThan),
      acknowledges() && this.#acknowledge(supervisor),
    ]);
    const headEnd = read.length >= window ? read.at(-1)!.id : Infinity;
    const later = await this.#queue.lookAhead(headEnd, this.#now(), (limit, after) =>
      this.#readLater(supervisor, limit, after),
    );
    const rows = [...read, ...later].filter(({ id }) => !removed.has(id));
    // The epoch is not known yet.
    const cluster = this.#runs.client(supervisor, { epoch: undefined });
    if (await supervisor.review(cluster, rows)) return [];
    if (rows.length === 0) budget.endThrottling();
    const queue = this.#queue;
    queue.update(rows, this.#now());
    const entries = queue.ready(this.#now());
    if (entries.length === 0 && !acknowledges()) return undefined;
    await this.#alarm.noLaterThan(this.#now() + BACKSTOP);
    const epoch = await this.#connection.refresh();
    if (epoch !== this.#runs.epoch) {
      // The rows, and the tasks and delays that belong to them, may be from before a restore.
      this.#runs.enter(epoch);
      this.#queue = new WorkQueue();
      return [];
    }
    if (!isConfirmed) this.#acknowledge(supervisor).catch((error) => logPlatformError('control loops', error));
    budget.setLimit(this.#connection.config.limits?.controllerWritesPerHour ?? Infinity);
    const lastRow = rows.reduce((last, { id }) => Math.max(last, id), 0);
    const due: Entry[] = [];
    for (const entry of entries) {
      if (entry.isUrgent) budget.noteLostPod(consumerOf(entry));
      entry.isUrgent = false;
      if (await supervisor.discards(cluster, entry, lastRow)) queue.discard(entry);
      else if (entry.task !== undefined || !this.#hold(supervisor, entry)) due.push(entry);
    }
    if (!budget.isThrottled) return due;
    const hasMore = read.length >= window && window < MAX_HELD_ROWS;
    return due.length > 0 || hasMore || acknowledges() ? shuffled(due, this.#now()) : undefined;
  }

  /** Postpones the entry if its consumer has used up its share. Returns whether it did. */
  #hold(supervisor: Supervisor, entry: Entry, failed = false): boolean {
    const until = supervisor.heldUntil(entry, failed);
    if (until > 0) this.#queue.hold(entry, until, this.#now());
    return until > 0;
  }

  /** Advances the due items by one step each, and waits only briefly for them. Returns whether there was anything to do. */
  async #pass(supervisor: Supervisor): Promise<boolean> {
    const due = await supervisor.load(() => this.#load(supervisor));
    this.#failingSince = Infinity;
    if (due === undefined) return false;
    const upcoming = (index: number) => (): string[] => due.slice(index, index + RECORDED_ITEMS).map(keyOfRow);
    this.#pool.start(due.map((entry, index) => this.#jobOf(supervisor, entry, upcoming(index + 1))));
    await this.#awaitSteps(due.length === 0 && this.#usesTimers);
    this.#pool.close();
    // Otherwise the next pass does so beside its own work, which saves a round trip.
    if (!this.#mayBeginPass) await this.#acknowledge(supervisor);
    return true;
  }

  /**
   * Waits for the steps of a pass while they keep the CPU busy, so that the work which they make is taken in one batch. When
   * they all wait, as for another region, work that has been announced does not wait for them. A pass that is
   * empty waits in the same way for the steps of earlier ones.
   */
  async #awaitSteps(isEmpty: boolean): Promise<void> {
    const [pool, deadline, revision] = [this.#pool, this.#now() + STALL_MS, this.#connection.latestRevision()];
    const isDone = (): boolean => pool.isDone && (!isEmpty || !pool.isBusy);
    for (let activity = -1; !isDone() && this.#now() < deadline;) {
      const hasNews = this.#poked || this.#connection.latestRevision() !== revision;
      if (pool.activity === activity && hasNews && !pool.hasPending) return;
      activity = pool.activity;
      await this.#waitFor(isDone, this.#usesTimers ? Math.min(deadline, this.#now() + QUIET_MS) : deadline);
    }
  }

  #acknowledge(supervisor: Supervisor): Promise<void> {
    const { keyspace } = this.#runs.connect(supervisor, {});
    return this.#congestion.observe(this.#acknowledgements.flush(this.#queue, keyspace));
  }

  #jobOf(supervisor: Supervisor, entry: Entry, upcoming: () => string[]): Job {
    const queue = this.#queue;
    const alone = supervisor.attempts.isSuspect(keyOfRow(entry));
    const run = async (progress: () => void): Promise<void> => {
      if (queue.isRunning(entry) || (entry.task === undefined && this.#hold(supervisor, entry))) return;
      this.#allowance.steps--;
      queue.start(entry, this.#now());
      const account = supervisor.budget.account(consumerOf(entry));
      supervisor.overhead.share(account);
      entry.task ??= this.#taskOf(supervisor, entry, account, alone);
      const result = await supervisor.attempts
        .run(keyOfRow(entry), () => entry.task!.advance(progress), {
          upcoming,
          isFinished: (step) => step !== 'paused',
        })
        .catch((error: unknown) => {
          logPlatformError('control loops', error);
          return resultOf(['failed']);
        });
      queue.settle(entry, result, this.#now());
      if (result !== 'paused' && (result.failed || result.waits)) this.#hold(supervisor, entry, true);
    };
    return { queue: entry.loop, alone, run, blocked: () => queue.hold(entry, 0, this.#now()) };
  }

  #taskOf(supervisor: Supervisor, entry: Entry, account: Account, isSuspect: boolean): Task {
    const { epoch } = this.#runs;
    const onAborted = (): void => supervisor.attempts.noteAborted(keyOfRow(entry));
    return new Task(async (pauseTask, onProgress) => {
      // A suspect writes its events itself, since one of them may be what never finishes.
      const connection = this.#runs.connect(supervisor, { account, epoch, onProgress, onAborted }, isSuspect);
      const pause: Pause = (isRepeated) => pauseTask(isRepeated).then(() => connection.run.reads.resumed());
      const result = await this.#meter.run(entry, connection.metrics, () => handleRow(entry, connection, pause));
      entry.spins = result.again <= 0 && !connection.hasWritten ? entry.spins + 1 : 0;
      return result;
    });
  }
}

/** In their usual order, the same items would use up every batch of the budget. */
function shuffled(entries: Entry[], seed: number): Entry[] {
  const ranked = entries.map((entry) => ({ entry, rank: attemptKey(seed, entry.id) }));
  return ranked.sort((a, b) => (a.rank < b.rank ? -1 : 1)).map(({ entry }) => entry);
}
