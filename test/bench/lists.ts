// Lists of a large collection of pods: the deploy bundle on bare workerd, beside kube-apiserver over three etcd members.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { Api } from '../e2e/api.ts';
import { count } from './arguments.ts';
import { type Measured, measure } from './lists/measure.ts';
import { fill, type Read, readsOf } from './lists/pods.ts';
import { residentMiB, type Server } from './processes.ts';
import { buildReference, startReference } from './reference.ts';
import { ratioOf, summarize, summaryText } from './rounds.ts';
import { timed } from './tenants/figures.ts';
import { startDeployed, startLocal } from './workerd.ts';

interface Options {
  pods: number;
  rounds: number;
  local?: true;
  alone?: true;
}

const SERVER_NAMES = ['gunwale', 'reference'];

const options = new Command('npm run bench:lists --')
  .option('--pods <n>', 'pods of about 6 KB', count, 30_000)
  .option('--rounds <n>', 'runs of each request; medians are printed, times with their range', count, 3)
  .option('--local', 'measure `npm start`, with client certificates on both sides')
  .option('--alone', 'leave out the reference')
  .parse()
  .opts<Options>();
const folder = mkdtempSync(join(tmpdir(), 'gunwale-bench-'));
const interrupted = Promise.withResolvers<never>();
for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => interrupted.reject(new Error('interrupted')));

const servers: Server[] = [];
try {
  await Promise.race([start().then(compare), interrupted.promise]);
} catch (error) {
  console.error(`bench: ${(error as Error).message}`);
  process.exitCode = 1;
} finally {
  await Promise.all(servers.map((server) => server.stop()));
  rmSync(folder, { recursive: true, force: true });
}
process.exit();

async function start(): Promise<void> {
  const { local, alone } = options;
  if (process.platform !== 'linux') throw new Error('needs Linux');
  if (!alone) await buildReference();
  servers.push(await (local ? startLocal : startDeployed)(join(folder, 'gunwale')));
  if (!alone) servers.push(await startReference(join(folder, 'reference'), local ? 'certificate' : 'token'));
}

async function compare(): Promise<void> {
  const apis = servers.map(({ kubeconfig }) => new Api(kubeconfig));
  for (const [i, api] of apis.entries()) {
    const { ms } = await timed(() => fill(api, options.pods));
    console.log(`${SERVER_NAMES[i]}: ${options.pods} pods, ${Math.round((1000 * options.pods) / ms)} creates a second`);
  }
  const filledMiB = servers.map(residentMiB);
  printRow('request', 'server', 'ms', ['CPU ms', 'MB', 'rise MiB', 'other ms']);
  for (const read of readsOf(options.pods)) {
    const runs = servers.map((): Measured[] => []);
    for (let round = 0; round < options.rounds; round++)
      for (const [i, server] of servers.entries()) runs[i]!.push(await measure(server, apis[i]!, read));
    report(read, runs, filledMiB);
  }
}

function report({ name }: Read, runs: Measured[][], filledMiB: number[]): void {
  const times = runs.map((all) => all.map(({ ms }) => ms));
  for (const [i, all] of runs.entries()) {
    const cells = [
      summarize(all.map(({ cpuMs }) => cpuMs)).median.toFixed(0),
      (all[0]!.bytes / 1e6).toFixed(1),
      Math.max(0, ...all.map(({ peakMiB }) => peakMiB - filledMiB[i]!)).toFixed(0),
      Math.max(...all.map(({ otherMs }) => otherMs)).toFixed(0),
    ];
    printRow(name, SERVER_NAMES[i]!, summaryText(summarize(times[i]!), 0), cells);
  }
  if (times[1]) printRow(name, 'ratio', summaryText(ratioOf(times[0]!, times[1]), 2), []);
}

function printRow(request: string, server: string, time: string, cells: string[]): void {
  const figures = cells.map((cell) => cell.padStart(10)).join('');
  console.log(request.padEnd(29) + server.padEnd(10) + time.padStart(24) + figures);
}
