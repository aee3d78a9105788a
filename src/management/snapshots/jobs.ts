/** Long work that the controller runs in slices. A job that fails or is lost with its isolate starts again. */

import { LRUCache } from 'lru-cache';
import type { RunFence } from '../../keyspace/layers/fence.ts';
import { type OperationKind, waitMessage } from '../operation-state.ts';
import type { ClusterRun, ManagedCluster, StepResult } from '../operations.ts';
import type { Run } from '../run.ts';
import { TransferMeter } from '../usage/transfers.ts';

/** Holds no memory reservation when it yields. */
export type Job = AsyncGenerator<void, StepResult>;

const SLICE_MS = 2_000;
type Start = (metered: ManagedCluster, meter: TransferMeter) => Job;

interface Started {
  job: Job;
  meter: TransferMeter;
  /** Of an operation: the run that works on it now, or did so last. */
  owner?: { run: Run };
}

const paused = new LRUCache<string, Started>({ max: 64, ttl: 60_000 });

const keyOf = ({ cluster }: ManagedCluster, activity: string): string => `${cluster.metadata.uid} ${activity}`;

function started(managed: ManagedCluster, start: Start): Started {
  const { deployment, cluster, tenant } = managed;
  const meter = new TransferMeter(managed);
  return { meter, job: start({ deployment, cluster, tenant: meter.over(tenant) }, meter) };
}

/** For a job that only reads the cluster. `activity` names it, also in the cluster's conditions. */
export function runJob(managed: ManagedCluster, activity: string, start: Start): Promise<StepResult> {
  return runSlice(managed, activity, paused.get(keyOf(managed, activity)) ?? started(managed, start));
}

/** Begins or continues an operation. If another is in progress, it returns the result of a step that waits for it. */
export async function beginOperation({ run }: ClusterRun, kind: OperationKind): Promise<StepResult | undefined> {
  const met = await run.begin(kind);
  return met && { pending: waitMessage(kind, met), isBlocked: true, dueAt: Infinity };
}

/**
 * For the job of an operation that this run has begun. A paused job continues under the new run's number, but starts again
 * if any other run has come in between.
 */
export function runOperationJob(managed: ClusterRun, activity: string, start: Start): Promise<StepResult> {
  const { run, tenant } = managed;
  const earlier = paused.get(keyOf(managed, activity));
  if (earlier?.owner !== undefined && run.follows(earlier.owner.run)) {
    earlier.owner.run = run;
    return runSlice(managed, activity, earlier);
  }
  const owner = { run };
  const fence: RunFence = { open: () => owner.run.open(), number: () => owner.run.number() };
  return runSlice(managed, activity, { ...started({ ...managed, tenant: tenant.withFence(fence) }, start), owner });
}

async function runSlice(managed: ManagedCluster, activity: string, current: Started): Promise<StepResult> {
  const { deployment } = managed;
  const key = keyOf(managed, activity);
  paused.delete(key);
  const deadline = deployment.now().getTime() + SLICE_MS;
  try {
    do {
      const { done, value } = await current.job.next();
      if (done) return value;
    } while (deployment.now().getTime() < deadline);
  } finally {
    current.meter.flush();
  }
  paused.set(key, current);
  return { pending: activity };
}
