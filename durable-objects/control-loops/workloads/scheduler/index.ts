/** The scheduler: plans the pending pods in memory, and writes the decisions in batches. */
import { SCHEDULER_USER } from '../../../../src/authn/loopback.ts';
import { schedulerWork } from '../../../../src/resources/workload-triggers/scheduler.ts';
import type { Cluster } from '../../cluster.ts';
import type { Outcome } from '../../outcome.ts';
import type { Controllers } from '../controller.ts';
import { readPending, readSnapshot } from './observe.ts';
import { type Decision, plan } from './plan.ts';
import { carryOut, needsWrite } from './writes.ts';

/** Decisions that are written in parallel. */
const BATCH = 64;
/** Other controllers run after this many batches. Each of their runs reads all the pods of an owner or node again. */
const BATCHES_PER_STEP = 8;
/** After this many batches the cluster is read again, to see cordoned nodes and more urgent pods. */
const BATCHES_PER_RUN = 16;

async function startOver(cluster: Cluster): Promise<Outcome> {
  await cluster.enqueue([schedulerWork()]);
  return 'done';
}

async function schedule(cluster: Cluster): Promise<Outcome> {
  const pending = await readPending(cluster);
  if (pending.length === 0) return 'done';
  const errors: unknown[] = [];
  const batch: Decision[] = [];
  let rejected = false;
  let batches = 0;
  const flush = async (): Promise<void> => {
    for (const result of await Promise.allSettled(batch.splice(0).map((decision) => carryOut(cluster, decision)))) {
      if (result.status === 'rejected') errors.push(result.reason);
      else rejected ||= !result.value;
    }
  };
  for (const decision of plan(await readSnapshot(cluster, pending), pending)) {
    // A victim may be a pod that this batch places.
    if (decision.type === 'preempt' && batch.some(({ type }) => type !== 'wait')) await flush();
    if (!needsWrite(decision) || batch.push(decision) < BATCH) continue;
    await flush();
    // Starting over after a failure would repeat it at once.
    if (++batches >= BATCHES_PER_RUN && errors.length === 0 && !rejected) return startOver(cluster);
    if (batches % BATCHES_PER_STEP === 0) await cluster.pause();
  }
  await flush();
  if (errors.length > 0) throw errors[0];
  return 'done';
}

/** A delayed item only adds the one that places pods. */
const run = (cluster: Cluster, item: string): Promise<Outcome> =>
  item === '' ? schedule(cluster) : startOver(cluster);

export const schedulerControllers: Controllers = {
  scheduler: { user: SCHEDULER_USER, agent: 'kube-scheduler/v1.36.3', lease: 'kube-scheduler', run },
};
