/** Deletes a Job `ttlSecondsAfterFinished` after it finished. */

import { isServed } from '../../../apiserver/config/served-apis.ts';
import { controllerOf } from '../../../apiserver/resources/controlled.ts';
import { expiryOf, TTL_ACCOUNT } from '../../../apiserver/resources/workload-triggers/batch.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { againIn, type Outcome } from '../../runtime/outcome.ts';
import { failing, tryWrite } from '../../runtime/write.ts';
import { runOf, unrecordedIn } from './cron-history.ts';
import { cronJobs, jobs } from './resources.ts';

/** A CronJob would start a deleted Job again if its status does not show that run. */
async function awaitsCronJob(cluster: ControllerClient, job: KubeObject): Promise<boolean> {
  const owner = controllerOf(job);
  if (owner?.kind !== cronJobs.kind || !isServed(cluster.connection.config, 'batch/v1', 'cronjobs')) return false;
  const cronJob = await cluster.get(cronJobs, job.metadata.namespace!, owner.name);
  return cronJob !== undefined && unrecordedIn(cronJob, cluster.now)(runOf(cronJob, job));
}

export async function expireJob(cluster: ControllerClient, item: string): Promise<Outcome> {
  const job = await cluster.getItem(jobs, item);
  if (job === undefined) return 'done';
  const remaining = expiryOf(job) - cluster.now;
  if (remaining > 0) return againIn(remaining);
  if (await awaitsCronJob(cluster, job)) return 'later';
  const { uid, resourceVersion } = job.metadata;
  const options = { propagationPolicy: 'Foreground', preconditions: { uid, resourceVersion } };
  const describe = failing(TTL_ACCOUNT, 'FailedDelete', 'Error deleting');
  await tryWrite(cluster, job, describe, () => cluster.delete(jobs, job, options));
  return 'done';
}
