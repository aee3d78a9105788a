/** The scheduler: plans the pending pods in memory, and writes the decisions in batches. */

import { SCHEDULER_USER } from '../../../apiserver/authn/loopback.ts';
import { schedulerWork } from '../../../apiserver/resources/workload-triggers/scheduler.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { COUNTED_MS } from '../../runtime/congestion.ts';
import type { Caller } from '../../runtime/connection.ts';
import type { Controllers } from '../../runtime/controller.ts';
import { againIn, type Outcome } from '../../runtime/outcome.ts';
import { CostlyPods } from './costly-pods.ts';
import { observe, release } from './observe.ts';
import { Payers } from './payers.ts';
import { type Decision, plan } from './plan.ts';
import { type Hold, Progress } from './progress.ts';
import { StoppedSearches } from './stopped-searches.ts';
import { WriteBatch } from './write-batch.ts';
import { needsWrite } from './writes.ts';

const CALLER: Caller = { user: SCHEDULER_USER, agent: 'kube-scheduler' };
/** Decisions that are written in parallel. */
const BATCH = 64;
/** Other controllers run after this many batches. */
const BATCHES_PER_STEP = 8;
/** After this many batches the cluster is read again, to see cordoned nodes and more urgent pods. */
const BATCHES_PER_RUN = 16;
/** Keeps the item in the outbox while writes outlast its run, in case they are lost in a restart. */
const BACKSTOP_MS = 10_000;

/** Victims are deleted in the background, where a run can no longer be stopped. */
async function confirmBefore(cluster: ControllerClient, batch: WriteBatch): Promise<void> {
  if (cluster.connection.run.reads.isOptimistic) await batch.flush();
  cluster.requireConfirmedReads();
}

/** Returns whether the pods have to be planned again at once. */
async function carryOut(
  cluster: ControllerClient,
  decisions: AsyncIterable<Decision>,
  holds: ReadonlyMap<string, Hold>,
  progress: Progress,
  payers: Payers,
  batch: WriteBatch,
): Promise<boolean> {
  let batches = 0;
  for await (const decision of decisions) {
    if (holds.has(decision.pod.uid) && (decision.type === 'wait' || decision.type === 'preempt')) continue;
    if (!needsWrite(decision)) {
      progress.record(decision, 'written', cluster.now);
      continue;
    }
    if (batch.isCongested) {
      batch.hasDropped = true;
      await batch.flush();
      // A write that is still in progress requests the next run.
      return batch.isOutdated || !progress.isWriting;
    }
    // The room that it lacks may be free after all, if a placement is refused.
    if (decision.type === 'preempt' && batch.hasPlacements) await batch.flush();
    if (batch.isOutdated) break;
    if (decision.type === 'preempt') await confirmBefore(cluster, batch);
    const client = payers.clientFor(decision.pod);
    if (client !== undefined) batch.add(decision, client);
    else batch.isOutdated ||= decision.type !== 'wait';
    if (batch.size < BATCH && !batch.isCongested) continue;
    await batch.flush();
    if (++batches >= BATCHES_PER_RUN) return true;
    if (batches % BATCHES_PER_STEP === 0) await cluster.pause(false);
  }
  await batch.flush();
  return batch.isOutdated;
}

async function schedule(cluster: ControllerClient): Promise<Outcome> {
  const progress = await Progress.of(cluster);
  progress.isWoken = false;
  const startedAt = cluster.now;
  const payers = new Payers(cluster.connection, CALLER);
  const holds = progress.holds(cluster.now);
  const { snapshot, pending } = await observe(cluster, holds, progress.fence);
  const { devices } = snapshot;
  progress.review(pending);
  const costly = await CostlyPods.load(cluster, pending, devices);
  const active = pending.filter(({ uid }) => !holds.has(uid) || holds.get(uid)!.isPlanned);
  const decisions = plan(snapshot, active, cluster.meter, (pod) => payers.clientFor(pod)?.meter, costly);
  const batch = new WriteBatch(cluster, progress);
  if (await carryOut(cluster, decisions, holds, progress, payers, batch)) await cluster.enqueue([schedulerWork()]);
  await release(cluster, snapshot);
  await costly.save(cluster);
  await StoppedSearches.save(cluster, devices?.stopped);
  await progress.save(cluster);
  if (progress.hasFailures) cluster.fail();
  const times = [progress.nextRetry(startedAt), payers.heldUntil, costly.nextRetry, devices?.nextRetry ?? Infinity];
  const retry = Math.max(0, Math.min(...times) - cluster.now);
  return againIn(
    Math.min(retry, progress.isWriting ? BACKSTOP_MS : Infinity, batch.hasDropped ? COUNTED_MS : Infinity),
  );
}

/** A delayed item only adds the one that places pods. */
async function run(cluster: ControllerClient, item: string): Promise<Outcome> {
  if (item === '') return schedule(cluster);
  await cluster.enqueue([schedulerWork()]);
  return 'done';
}

export const schedulerControllers = {
  scheduler: { ...CALLER, lease: 'kube-scheduler', isOptimistic: true, run },
} satisfies Controllers;
