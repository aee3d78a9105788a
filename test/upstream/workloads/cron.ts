/** A CronJob that runs every minute through all outages, while its events are rejected. */
import type { Clusters } from './clusters.ts';
import { succeeded } from './mirror.ts';
import { Pair } from './pair.ts';

/** The clusters return from an outage at different times, and each may skip a run. */
const MAX_SKIPPED = 2;

/** Returns a function that lists the faults so far. */
export async function startCronJob(clusters: Clusters): Promise<() => string[]> {
  const pair = new Pair(clusters, 'cron', '');
  await pair.open([{ title: '', target: 'create-events', apply: () => {} }]);
  const runs = pair.sites.map((site) => {
    const names = new Set<string>();
    site.rules.add({ target: 'create-events', code: 500 });
    site.side.mirror.listen('cron', (kind, before, after) => {
      if (kind !== 'job' || before !== undefined) return;
      // kube-controller-manager repeats a run when it has deleted the Job and its status update then conflicts.
      if (site.side.name === 'gunwale' && names.has(after.metadata.name))
        site.report(`the Job ${after.metadata.name} runs twice`);
      names.add(after.metadata.name);
    });
    return names;
  });
  // Its Jobs finish at once and are deleted, so only the CronJob's status records a run.
  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'c', image: 'job' }] } };
  const jobTemplate = { spec: { completions: 0, template } };
  const spec = { schedule: '* * * * *', successfulJobsHistoryLimit: 0, jobTemplate };
  for (const { api } of pair.sites)
    await succeeded(api.post('/apis/batch/v1/namespaces/cron/cronjobs', { metadata: { name: 'cron' }, spec }));
  return () => {
    const [ours = 0, theirs = 0] = runs.map(({ size }) => size);
    const allowed = MAX_SKIPPED + theirs / 5;
    return [...pair.faults, ...(theirs - ours > allowed ? [`${ours} runs, but ${theirs} in the reference`] : [])];
  };
}
