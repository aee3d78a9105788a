import { ClusterScheduler } from '../../src/management/lifecycle/scheduler.ts';
import type { Operation } from '../../src/protocol/keyspace.ts';
import { logPlatformError } from '../../src/protocol/platform-errors.ts';
import { within } from '../../src/protocol/within.ts';
import type { LoopConnection } from './connection.ts';
import { handleRow, queueNames, rowOf } from './dispatch.ts';
import { QueueMeter } from './queue-meter.ts';
import { SizeReporter } from './size-reporter.ts';
import { Task } from './task.ts';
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

/**
 * The controllers of one tenant that a cluster is broken without, as a Durable Object that is awake only while there
 * is work. The leader writes work into the outbox in the same apply as its cause and pokes this object; an alarm takes
 * up what has to wait, and is the backstop for a poke or a process that was lost. It stores only the alarm and the
 * size that it last reported.
 */
export class ControlLoopsObject {
  readonly #ctx: DurableObjectState;
  readonly #connection: LoopConnection;
  readonly #queue = new WorkQueue();
  readonly #meter = new QueueMeter(() => this.#now());
  /** Only in `system`. */
  readonly #clusters: ClusterScheduler | undefined;
  readonly #size: SizeReporter | undefined;
  /** When the alarm is known to go off. */
  #alarm: number | undefined;
  #running = false;
  #poked = false;
  #purged = false;
  #wake: (() => void) | undefined;
  #allowance = { until: 0, steps: 0 };

  constructor(ctx: DurableObjectState, connection: LoopConnection) {
    this.#ctx = ctx;
    this.#connection = connection;
    const { deployment, sizeReports } = connection;
    this.#clusters = deployment && new ClusterScheduler(deployment, () => this.#poke());
    this.#size = sizeReports && new SizeReporter(ctx.storage, sizeReports);
  }

  /** `/purge`, `/stats`, `/report-sizes`, or a poke, which gets its response before the work is done. */
  async fetch(request: Request): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    if (pathname === '/purge') return this.#purge();
    if (pathname === '/stats') return this.#stats();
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

  /** For a deleted tenant. A run in progress stores nothing more. */
  async #purge(): Promise<Response> {
    this.#purged = true;
    this.#size?.stop();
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
    let next = Infinity;
    try {
      while (this.#poked && !this.#exhausted) {
        this.#poked = false;
        if (await this.#pass()) this.#poked = true;
        if (!this.#poked && this.#clusters?.busy) await this.#awaitClusters();
      }
      next = this.#poked ? this.#now() : this.#nextDue;
    } catch (error) {
      next = this.#now() + RETRY_MS;
      logPlatformError('control loops', error);
    } finally {
      this.#running = false;
      await this.#rearm(next);
    }
  }

  /** Sets the alarm to the next time that something is due. Where nothing is, it must not wake a shard that sleeps. */
  async #rearm(next: number): Promise<void> {
    // Before a distant TTL, a leftover backstop would wake `system` for nothing.
    if (this.#clusters !== undefined && next < Infinity && next !== this.#alarm) this.#alarm = undefined;
    if (next < Infinity) await this.#arm(next);
    else if (this.#alarm !== undefined) {
      this.#alarm = undefined;
      await this.#ctx.storage.deleteAlarm();
    }
  }

  /** Makes sure that the alarm goes off by then. One that is early finds nothing due, which is cheaper than moving it. */
  async #arm(at: number): Promise<void> {
    const now = this.#now();
    if (this.#purged || (this.#alarm !== undefined && this.#alarm > now && this.#alarm <= at)) return;
    this.#alarm = Math.max(at, now + 1);
    await this.#ctx.storage.setAlarm(this.#alarm);
  }

  /** Hands the rows of Clusters to their scheduler, and returns the others. */
  async #readOutbox(): Promise<Row[]> {
    const clusters = this.#clusters;
    const outbox = this.#connection.keyspace.work(this.#queue.window + (clusters?.heldRows ?? 0));
    if (clusters !== undefined) {
      const started = await clusters.poll(outbox.then((rows) => rows.filter(({ loop }) => loop === 'cluster')));
      this.#allowance.steps -= started * STEPS_PER_CLUSTER;
      if (clusters.busy) await this.#arm(this.#now() + BACKSTOP);
    }
    return (await outbox).flatMap(rowOf);
  }

  /** Advances every due item by one step. Returns whether there was anything to do. */
  async #pass(): Promise<boolean> {
    const rows = await this.#readOutbox();
    const finished = this.#queue.update(rows, this.#now());
    const due = this.#queue.due(this.#now());
    if (due.length + finished.length === 0) return false;
    await this.#arm(this.#now() + BACKSTOP);
    await this.#connection.refresh?.();
    const advanceRest = async (): Promise<void> => {
      for (let entry = due.shift(); entry !== undefined; entry = this.#exhausted ? undefined : due.shift())
        if (await this.#advance(entry)) finished.push(entry.id);
    };
    await Promise.all(Array.from({ length: PARALLEL }, advanceRest));
    const operations: Operation[] = finished.map((id) => ({ type: 'done', id }));
    if (operations.length > 0) await this.#connection.keyspace.propose({ conditions: [], operations });
    return true;
  }

  /** Returns whether the item is finished. */
  async #advance(entry: Entry): Promise<boolean> {
    this.#allowance.steps--;
    entry.task ??= new Task((pause) =>
      this.#meter.run(entry, this.#connection.metrics, () => handleRow(entry, this.#connection, pause)),
    );
    return this.#queue.settle(entry, await entry.task.advance(), this.#now());
  }
}
