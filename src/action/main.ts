/** The main step of action.yml. Node.js runs this folder from source, before any package is installed. */

import { mkdtempSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isWindows } from '../local/platform/system.mjs';
import { type Cluster, install } from './command.ts';
import { startHosted } from './hosted.ts';
import { publishIngresses } from './ingresses.ts';
import { readInputs } from './inputs.ts';
import { startLocal } from './local.ts';
import { planPreview } from './plan.ts';
import { exportVariable, log, runnerVariable, runStep, saveState, setOutput } from './runner.ts';

/** Returns the folder of this use of the action. */
async function prepare(what: 'client' | 'package'): Promise<string> {
  const folder = mkdtempSync(join(runnerVariable('RUNNER_TEMP'), 'gunwale-'));
  saveState('folder', folder);
  await install(folder, what);
  return folder;
}

function publish(folder: string, cluster: Cluster): void {
  const { name, kubeconfig, systemKubeconfig } = cluster;
  saveState('published', JSON.stringify(cluster));
  const { clusters } = JSON.parse(readFileSync(kubeconfig, 'utf8')) as { clusters: [{ cluster: { server: string } }] };
  const url = clusters[0].cluster.server;
  exportVariable('KUBECONFIG', kubeconfig);
  exportVariable('GUNWALE_KUBECONFIG', systemKubeconfig);
  for (const [output, value] of Object.entries({ kubeconfig, name, url })) setOutput(output, value);
  publishIngresses(folder, cluster);
  log(`Cluster ${name} is ready on ${url}`);
}

await runStep(async () => {
  if (isWindows) throw new Error('This action needs a Linux or macOS runner. On Windows, use "gunwale run".');
  const inputs = readInputs();
  if (inputs.server === undefined) {
    const folder = await prepare('package');
    return publish(folder, await startLocal(folder, inputs.flags));
  }
  const plan = planPreview(inputs);
  const folder = await prepare('client');
  const cluster = startHosted(folder, inputs, plan);
  if (cluster) publish(folder, cluster);
});
