// Throughput of the deploy bundle on bare workerd (a), beside kube-apiserver over three etcd members (b).

import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Command, InvalidArgumentError } from 'commander';
import { program } from '../runner/requirements.ts';
import { medianBy } from '../support/median.ts';
import { positive } from './arguments.ts';
import { residentMiB, type Server } from './processes.ts';
import { buildReference, startReference } from './reference.ts';
import { ratioOf, summaryText } from './rounds.ts';
import { startDeployed, startLocal } from './workerd.ts';

interface Options {
  seconds: number;
  rounds: number;
  only: string[];
  json?: string;
  local?: true;
  processes?: string;
  alone?: true;
}

/** What the load generator prints. */
interface Figures {
  perSecond: number;
  p50ms: number;
  p99ms: number;
  /** The server's CPU time per operation. */
  cpuMicros?: number;
  [ofProcess: `cpuMicrosOf${number}`]: number;
}

const WORKLOADS = ['create', 'get', 'update', 'contended', 'apply', 'list', 'watch', 'pods', 'pods-json'];
const SERVER_NAMES = ['gunwale', 'reference'];
const HAS_PROC = process.platform === 'linux';
/** Time for a workload's set-up and its last responses. */
const GRACE_SECONDS = 120;
const execute = promisify(execFile);

const options = new Command('npm run bench --')
  .option('--seconds <n>', 'length of each run', positive, 5)
  .option('--rounds <n>', 'runs of each workload; medians are printed, the ratio with its range', positive, 1)
  .option('--only <names>', 'workloads, separated by commas', workloadsOf, WORKLOADS)
  .option('--json <file>', 'also write the figures to this file')
  .option('--local', 'measure `npm start`, with HTTP/2 and client certificates on both sides')
  .option('--processes <n>', 'passed to `npm start`; implies --local')
  .option('--alone', 'leave out the reference')
  .parse()
  .opts<Options>();
const local = options.local || options.processes !== undefined;
const folder = mkdtempSync(join(tmpdir(), 'gunwale-bench-'));
const generator = join(folder, 'load');
const interrupted = new AbortController();
for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => interrupted.abort());

const servers: Server[] = [];
try {
  await start();
  await compare();
} catch (error) {
  console.error(`bench: ${(error as Error).message}`);
  process.exitCode = 1;
} finally {
  await Promise.all(servers.map((server) => server.stop()));
  rmSync(folder, { recursive: true, force: true });
}
process.exit();

function workloadsOf(text: string): string[] {
  const names = text.split(',');
  if (names.every((name) => WORKLOADS.includes(name))) return names;
  throw new InvalidArgumentError(`The workloads are ${WORKLOADS.join(', ')}.`);
}

async function start(): Promise<void> {
  if (!program('go').met()) throw new Error('needs go on PATH');
  if (!options.alone) await buildReference();
  await execute('go', ['build', '-buildvcs=false', '-o', generator], { cwd: join(import.meta.dirname, 'load') });
  const [data, layout] = [join(folder, 'gunwale'), options.processes ? ['--processes', options.processes] : []];
  servers.push(await (local ? startLocal(data, layout) : startDeployed(data)));
  if (!options.alone) servers.push(await startReference(join(folder, 'reference'), local ? 'certificate' : 'token'));
}

async function compare(): Promise<void> {
  const report: Record<string, object> = {};
  printRow('workload', 'server', ['ops/s', 'p50 ms', 'p99 ms', 'CPU µs/op']);
  for (const workload of options.only) {
    const runs = await measure(workload);
    const medians = runs.map((all) => medianBy(all, ({ perSecond }) => perSecond));
    for (const [i, { perSecond, p50ms, p99ms, cpuMicros }] of medians.entries()) {
      const cells = [perSecond, p50ms, p99ms, cpuMicros].map((figure) => figure?.toFixed(1) ?? '-');
      printRow(workload, SERVER_NAMES[i]!, cells);
      for (const [pid, roles] of Map.groupBy(Object.entries(servers[i]!.roles ?? {}), ([, id]) => id))
        printRow('', '', [
          '',
          '',
          '',
          medians[i]![`cpuMicrosOf${pid}`]?.toFixed(1) ?? '-',
          roles.map(([role]) => ` ${role}`).join(),
        ]);
    }
    const [a, b] = medians;
    const [ours, theirs] = runs.map((all) => all.map(({ perSecond }) => perSecond));
    const ratio = theirs && ratioOf(ours!, theirs);
    if (ratio) printRow(workload, 'ratio', [summaryText(ratio, 2).padStart(26)]);
    report[workload] = { a, b, ratio: ratio?.median, ratioRange: ratio?.range };
  }
  const memory = HAS_PROC ? servers.map(residentMiB) : [];
  for (const [i, mib] of memory.entries()) printRow('memory', SERVER_NAMES[i]!, [`${mib.toFixed(0)} MiB`]);
  report.memoryMiB = { a: memory[0], b: memory[1] };
  if (options.json) writeFileSync(options.json, `${JSON.stringify(report, null, 2)}\n`);
}

/** Alternates between the servers, and returns each one's runs in order. */
async function measure(workload: string): Promise<Figures[][]> {
  const runs = servers.map((): Figures[] => []);
  for (let round = 0; round < options.rounds; round++)
    for (const [i, server] of servers.entries()) runs[i]!.push(await run(workload, server));
  return runs;
}

async function run(workload: string, { kubeconfig, pids }: Server): Promise<Figures> {
  const args = [
    `-kubeconfig=${kubeconfig}`,
    `-workload=${workload}`,
    `-duration=${options.seconds}s`,
    `-http2=${local}`,
  ];
  if (HAS_PROC) args.push(`-pids=${pids}`);
  const timeout = Math.ceil(options.seconds + GRACE_SECONDS) * 1000;
  return JSON.parse((await execute(generator, args, { signal: interrupted.signal, timeout })).stdout);
}

function printRow(workload: string, server: string, cells: string[]): void {
  console.log(workload.padEnd(11) + server.padEnd(10) + cells.map((cell) => cell.padStart(11)).join(''));
}
