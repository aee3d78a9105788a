import type { StartedCluster } from '../support/local-cluster.ts';
import type { ApiClient } from './client.ts';
import type { Faults } from './faults.ts';
import type { Tally } from './tally.ts';

interface Run {
  seed: number;
  cluster: StartedCluster;
  api: ApiClient;
  faults: Faults;
  tally: Tally;
}

/** Runs the steps, stops the cluster and reports. The data of a failed run is kept. */
export async function runScenario(
  { seed, cluster, api, faults, tally }: Run,
  ...steps: (() => Promise<void>)[]
): Promise<void> {
  try {
    for (const step of steps) await step();
  } catch (error) {
    tally.verify('the run itself', [String((error as Error).stack)]);
  } finally {
    faults.release();
    api.close();
    await cluster.stop();
  }
  if (tally.failures === 0) cluster.remove();
  else console.log(`seed ${seed}; the data is kept in ${cluster.folder}`);
  tally.end();
}
