/** The post step of action.yml. It reports on the workloads, and undoes as much as the main step got done. */

import { rm } from 'node:fs/promises';
import { stopHosted } from './hosted.ts';
import { stopLocal } from './local.ts';
import { runStep, savedState } from './runner.ts';
import { summarize } from './summary.ts';

await runStep(async () => {
  const [folder, pid, cluster] = [savedState('folder'), savedState('pid'), savedState('cluster')];
  if (folder === '') return;
  try {
    if (savedState('published') !== '') summarize(folder, JSON.parse(savedState('published')));
    if (pid !== '') await stopLocal(folder, Number(pid));
    if (cluster !== '') stopHosted(folder, cluster);
  } finally {
    // A killed cluster's reaper may be removing files too. `rmSync` stops silently at the first one that is gone.
    await rm(folder, { recursive: true, force: true, maxRetries: 5 });
  }
});
