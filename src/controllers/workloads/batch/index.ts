import { isServed } from '../../../apiserver/config/served-apis.ts';
import { CRON_JOB_ACCOUNT, TTL_ACCOUNT } from '../../../apiserver/resources/workload-triggers/batch.ts';
import type { Handler } from '../../runtime/client.ts';
import { type Controllers, managed } from '../../runtime/controller.ts';
import { syncCronJob } from './cron-jobs.ts';
import { syncJob } from './jobs.ts';
import { expireJob } from './ttl.ts';

const ifServed =
  (resources: readonly string[], handler: Handler): Handler =>
  (cluster, item) =>
    resources.every((resource) => isServed(cluster.connection.config, 'batch/v1', resource))
      ? handler(cluster, item)
      : Promise.resolve();

export const batchControllers = {
  job: managed('job-controller', ifServed(['jobs'], syncJob)),
  cronjob: managed(CRON_JOB_ACCOUNT, ifServed(['jobs', 'cronjobs'], syncCronJob)),
  'ttl-after-finished': managed(TTL_ACCOUNT, ifServed(['jobs'], expireJob)),
} satisfies Controllers;
