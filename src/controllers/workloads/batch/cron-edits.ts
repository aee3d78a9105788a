/**
 * After an edit of its schedule or time zone, a CronJob is next looked at when either the old or the new schedule fires,
 * or when it or one of its Jobs changes. Only then does a time of the new schedule since the last run count as missed.
 * The CronJob's own item still waits for the old time. This one waits for the new.
 */

import { inNamespace } from '../../../apiserver/resources/change.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { againIn, type Outcome } from '../../runtime/outcome.ts';
import { reviewRuns } from './cron-history.ts';
import { planRun } from './cron-plan.ts';
import { cronJobs } from './resources.ts';

interface Timer {
  uid: string;
  due: number;
}

export async function awaitNewSchedule(cluster: ControllerClient, namespace: string, name: string): Promise<Outcome> {
  const key = `cronjob ${namespace}/${name}`;
  const cronJob = await cluster.get(cronJobs, namespace, name);
  if (cronJob !== undefined) {
    const { now } = cluster;
    const { uid } = cronJob.metadata;
    const timer = await cluster.notes.get<Timer>(key);
    const { next } = await cluster.meter.measure(() => planRun(cronJob, reviewRuns(cronJob, [], now).history, now));
    const due = Math.min(next, timer !== undefined && timer.uid === uid ? timer.due : Infinity);
    if (due > now && next < Infinity) {
      await cluster.notes.set(key, { uid, due });
      return againIn(due - now);
    }
    await cluster.enqueue([controllerWork('cronjob', inNamespace(cronJob))]);
  }
  await cluster.notes.set(key, undefined);
  return 'done';
}
