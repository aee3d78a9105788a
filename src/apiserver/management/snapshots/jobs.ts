/** Long work that the controller runs in slices. A job that fails or is lost with its isolate starts again. */

import { LRUCache } from 'lru-cache';
import type { ManagedCluster, StepResult } from '../operations.ts';
import { TransferMeter } from '../usage/transfers.ts';

/** Holds no memory reservation when it yields. */
export type Job = AsyncGenerator<void, StepResult>;

const SLICE_MS = 2_000;
const paused = new LRUCache<string, { job: Job; meter: TransferMeter }>({ max: 64, ttl: 60_000 });

/** `activity` names the job, also in the cluster's conditions. `start` gets the cluster with a metered tenant. */
export async function runJob(
  managed: ManagedCluster,
  activity: string,
  start: (metered: ManagedCluster, meter: TransferMeter) => Job,
): Promise<StepResult> {
  const { deployment, cluster, tenant } = managed;
  const key = `${cluster.metadata.uid} ${activity}`;
  const resumed = paused.get(key);
  const meter = resumed?.meter ?? new TransferMeter(managed);
  const job = resumed?.job ?? start({ ...managed, tenant: meter.over(tenant) }, meter);
  paused.delete(key);
  const deadline = deployment.now().getTime() + SLICE_MS;
  try {
    do {
      const { done, value } = await job.next();
      if (done) return value;
    } while (deployment.now().getTime() < deadline);
  } finally {
    meter.flush();
  }
  paused.set(key, { job, meter });
  return { pending: activity };
}
