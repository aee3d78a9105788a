// `startCluster` and `clone` of gunwale/testing, beside the start of kube-apiserver with one etcd member. Linux only.
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { attachCluster, type Cluster, startCluster } from 'gunwale/testing';
import { withTemporaryFolder } from '../../src/local/data/throwaway.ts';
import { Api } from '../e2e/api.ts';
import { count } from './arguments.ts';
import { buildReference, startReference } from './reference.ts';
import { ratioOf, summarize, summaryText } from './rounds.ts';

const { rounds, clones } = new Command('npm run bench:testing --')
  .option('--rounds <n>', 'starts of each server', count, 5)
  .option('--clones <n>', 'clones in each round after the first', count, 10)
  .parse()
  .opts<{ rounds: number; clones: number }>();

/** Milliseconds until the cluster has answered a request. */
async function timed(start: () => Promise<Cluster>): Promise<[number, Cluster]> {
  const started = performance.now();
  const cluster = await start();
  const { code } = await new Api(cluster.kubeconfig).get('/api/v1/namespaces/default');
  if (code !== 200) throw new Error(`the first request got ${code}`);
  return [performance.now() - started, cluster];
}

async function timedClone(source: Pick<Cluster, 'clone'>): Promise<number> {
  const [ms, clone] = await timed(() => source.clone());
  await clone.stop();
  return ms;
}

const reference: number[] = [];
const ours = {
  start: [] as number[],
  'first clone': [] as number[],
  'later clones': [] as number[],
  'attach and clone': [] as number[],
};
await buildReference();
await withTemporaryFolder(async (folder) => {
  for (let round = 0; round < rounds; round++) {
    const server = await startReference(mkdtempSync(join(folder, 'run-')), 'certificate', 1);
    reference.push(server.startMs);
    await server.stop();
    const [ms, cluster] = await timed(startCluster);
    ours.start.push(ms);
    ours['first clone'].push(await timedClone(cluster));
    const later: number[] = [];
    while (later.length < clones) later.push(await timedClone(cluster));
    ours['later clones'].push(summarize(later).median);
    const attached: number[] = [];
    const clone = async (): Promise<Cluster> => (await attachCluster(cluster.handle)).clone();
    while (attached.length < clones) attached.push(await timedClone({ clone }));
    ours['attach and clone'].push(summarize(attached).median);
    await cluster.stop();
  }
});
const row = (name: string, ms: string, sooner = ''): void => console.log(name.padEnd(18) + ms.padEnd(24) + sooner);
row('', 'ms', 'times sooner');
row('reference start', summaryText(summarize(reference), 0));
for (const [name, times] of Object.entries(ours))
  row(name, summaryText(summarize(times), 0), summaryText(ratioOf(reference, times), 1));
process.exit();
