/** The writes of one run. Slow ones outlast it, and request another run when they end. */

import { schedulerWork } from '../../../apiserver/resources/workload-triggers/scheduler.ts';
import { logLimited } from '../../../protocol/platform-errors.ts';
import { within } from '../../../protocol/within.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { COUNTED_MS } from '../../runtime/congestion.ts';
import { STALL_MS } from '../../runtime/step-pool.ts';
import type { Decision } from './plan.ts';
import type { Progress } from './progress.ts';
import { carryOut, reportRefusal } from './writes.ts';

/** Ends a step before the queue would count it as stalled. */
const SLOW_MS = STALL_MS - 100;

export class WriteBatch {
  /** Whether a failed write has made the rest of the plan wrong. */
  isOutdated = false;
  /** Whether a decision was left for a later run, because too many writes are in progress. */
  hasDropped = false;
  readonly #cluster: ControllerClient;
  readonly #progress: Progress;
  #writes: Promise<void>[] = [];
  #placements = 0;
  #startedAt = 0;
  /** Set once a write has been slow. The run then waits for no other. */
  #isDetached = false;

  constructor(cluster: ControllerClient, progress: Progress) {
    [this.#cluster, this.#progress] = [cluster, progress];
  }

  get size(): number {
    return this.#writes.length;
  }

  get hasPlacements(): boolean {
    return this.#placements > 0;
  }

  /** Whether slow commits allow no further write. */
  get isCongested(): boolean {
    const { limit } = this.#cluster.connection.run.congestion;
    return limit < Infinity && this.#progress.writesAfter(this.#cluster.now - COUNTED_MS) >= limit;
  }

  /** Drops the decision if too many writes are in progress. Their end requests another run. */
  add(decision: Decision, client: ControllerClient): void {
    if (!this.#progress.begin(decision, this.#cluster.now)) {
      this.hasDropped = true;
      return;
    }
    if (this.size === 0) this.#startedAt = this.#cluster.now;
    if (decision.type === 'bind' || decision.type === 'prepare') this.#placements++;
    this.#writes.push(this.#write(decision, client));
  }

  /** Waits for the writes, but not for a slow one. */
  async flush(): Promise<void> {
    const all = Promise.all(this.#writes).then(() => true);
    const deadline = this.#startedAt + SLOW_MS;
    [this.#writes, this.#placements] = [[], 0];
    while (!this.#isDetached) {
      if (await within(Math.max(0, deadline - this.#cluster.now), all).catch(() => false)) return;
      this.#isDetached = this.#cluster.now >= deadline;
    }
  }

  async #write(decision: Decision, cluster: ControllerClient): Promise<void> {
    const progress = this.#progress;
    const result = await carryOut(cluster, decision, progress);
    progress.record(decision, result, cluster.now);
    progress.end(decision);
    this.isOutdated ||= result === 'outdated' || (result !== 'written' && decision.type !== 'wait');
    await this.#wakeIfDetached();
    if (typeof result === 'string') return;
    const report: Decision = { type: 'wait', pod: decision.pod, message: result.refusal };
    if (!progress.begin(report, cluster.now)) return;
    await reportRefusal(cluster, decision.pod, result.refusal);
    progress.end(report);
    await this.#wakeIfDetached();
  }

  async #wakeIfDetached(): Promise<void> {
    if (!this.#isDetached || this.#progress.isWoken) return;
    this.#progress.isWoken = true;
    await this.#cluster
      .enqueue([schedulerWork()])
      .catch((error: unknown) => logLimited('control loop', `scheduler: ${error}`));
  }
}
