/** Long work that the controller runs in slices. A job that fails or is lost with its isolate starts again. */
import { LRUCache } from 'lru-cache';
import type { ManagedCluster, StepResult } from '../operations.ts';

/** Holds no memory reservation when it yields. */
export type Job = AsyncGenerator<void, StepResult>;

const SLICE_MS = 2_000;
const paused = new LRUCache<string, Job>({ max: 64, ttl: 60_000 });

/** `activity` names the job, also in the cluster's conditions. */
export async function runJob(
  { deployment, cluster }: ManagedCluster,
  activity: string,
  start: () => Job,
): Promise<StepResult> {
  const key = `${cluster.metadata.uid} ${activity}`;
  const job = paused.get(key) ?? start();
  paused.delete(key);
  const deadline = deployment.now().getTime() + SLICE_MS;
  do {
    const { done, value } = await job.next();
    if (done) return value;
  } while (deployment.now().getTime() < deadline);
  paused.set(key, job);
  return { pending: activity };
}
