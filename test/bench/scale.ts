/** Kubernetes' largest supported cluster on the edge rig. See test/README.md#benchmarks. */
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Command } from 'commander';
import { integer } from '../edge/flags.ts';
import { MEMORY_BOUND, peakLiveMemory } from '../edge/memory-support.ts';
import { type Rig, startRig } from '../edge/rig.ts';
import { ensureFilled, type Sizes } from './scale/cluster.ts';
import { type ListCase, listCases, readList } from './scale/lists.ts';
import { type Latencies, Load } from './scale/load.ts';

interface Options extends Sizes {
  watches?: number;
  rate: number;
  seconds: number;
  isolates: number;
  sampleSeconds: number;
  lists: string;
  data?: string;
  fillOnly?: boolean;
}

const REQUEST_TARGET_MS = 1_000;
const LIST_TARGET_MS = 30_000;
/** The rig polls every open request once in this time. At 30 s, 5,000 watches would add 167 calls a second. */
const WAIT_UNTIL_MS = 3_600_000;
const SHOWN_FAILURES = 10;

const options = new Command('npm run bench:scale --')
  .description('Exits with 1 if a request fails, a count is wrong or an isolate passes 96 MB. Times are only reported.')
  .option('--pods <N>', 'pods of about 6 KB', integer(1, 1_000_000), 150_000)
  .option('--nodes <N>', 'Node objects', integer(1, 100_000), 5_000)
  .option('--namespaces <N>', 'namespaces', integer(1, 100_000), 10_000)
  .option('--watches <N>', 'nodes whose pods are watched (default: all)', integer(0, 100_000))
  .option('--rate <N>', 'writes a second, and as many reads', integer(1, 1_000), 20)
  .option('--seconds <N>', 'length of the phase without lists', integer(1, 600), 30)
  .option('--isolates <N>', 'Worker isolates', integer(1, 16), 3)
  .option('--sample-seconds <N>', 'time between memory samples, which pause the isolates', integer(1, 600), 10)
  .option('--lists <TEXT>', 'only the lists whose name contains this', '')
  .option('--data <DIR>', 'keep the filled cluster here, or reuse it (default: a temporary folder)')
  .option('--fill-only', 'stop after filling')
  .parse()
  .opts<Options>();
const sizes: Sizes = { pods: options.pods, nodes: options.nodes, namespaces: options.namespaces };
const failures: string[] = [];

function printTime(name: string, ms: number, target: number, detail: string): void {
  const verdict = `${ms < target ? 'under' : 'OVER'} ${target / 1000} s`;
  console.log(`${name.padEnd(34)}${ms.toFixed(0).padStart(7)} ms  ${verdict.padEnd(12)}${detail}`);
}

function printLatencies(phase: string, latencies: Latencies): void {
  for (const [kind, times] of Object.entries(latencies)) {
    const sorted = times.toSorted((a, b) => a - b);
    const at = (share: number): number => Math.round(sorted[Math.ceil(share * sorted.length) - 1]!);
    const detail = `${times.length} requests, median ${at(0.5)} ms, slowest ${at(1)} ms`;
    printTime(`p99 of ${kind}s ${phase}`, at(0.99), REQUEST_TARGET_MS, detail);
  }
}

async function timeLists(rig: Rig, lists: ListCase[]): Promise<void> {
  for (const list of lists) {
    try {
      const { ms, items, bytes } = await readList(rig, list);
      printTime(list.name, ms, LIST_TARGET_MS, `${items} items, ${(bytes / 1e6).toFixed(1)} MB`);
    } catch (error) {
      console.log(`${list.name}: ${error}`);
      failures.push(`${list.name}: ${error}`);
    }
  }
}

async function runLoad(rig: Rig, load: Load, lists: ListCase[]): Promise<void> {
  const { rate, seconds, watches = sizes.nodes } = options;
  const started = performance.now();
  await load.open(watches);
  console.log(`Requested ${watches} watches in ${Math.round((performance.now() - started) / 1000)} s`);
  printLatencies('without lists', await load.during(rate, sleep(seconds * 1000)));
  printLatencies('during lists', await load.during(rate, timeLists(rig, lists)));
  await load.close();
  console.log(`The watches received ${load.events} events`);
}

async function measure(rig: Rig, lists: ListCase[]): Promise<void> {
  const load = new Load(rig, sizes, (message) => failures.push(message));
  const sampler = { liveMemory: () => load.suspendedFor(() => rig.liveMemory()) };
  const { peaks } = await peakLiveMemory(sampler, () => runLoad(rig, load, lists), options.sampleSeconds * 1000);
  for (const [isolate, bytes] of Object.entries(peaks)) {
    console.log(`${`peak live memory of ${isolate}`.padEnd(34)}${(bytes / 1e6).toFixed(1).padStart(7)} MB`);
    if (bytes >= MEMORY_BOUND) failures.unshift(`${isolate} passed ${MEMORY_BOUND / 1e6} MB`);
  }
}

async function main(): Promise<void> {
  const lists = listCases(sizes).filter(({ name }) => name.includes(options.lists));
  if (lists.length === 0) throw new Error(`--lists: no list has ${JSON.stringify(options.lists)} in its name.`);
  console.log(`${sizes.pods} pods, ${sizes.nodes} nodes, ${sizes.namespaces} namespaces, ${options.rate} writes/s`);
  const rig = await startRig({
    isolates: options.isolates,
    waitUntilMs: WAIT_UNTIL_MS,
    ...(options.data && { data: resolve(options.data) }),
  });
  try {
    await ensureFilled(rig, sizes);
    if (!options.fillOnly) await measure(rig, lists);
  } finally {
    const logged = new Set(rig.logs.map(({ message }) => message.split('\n')[0]));
    for (const line of [...logged].slice(0, SHOWN_FAILURES)) console.error(`server log: ${line}`);
    await rig.stop();
  }
}

await main().catch((error: Error) => failures.unshift(error.message));
for (const failure of [...new Set(failures)].slice(0, SHOWN_FAILURES)) console.error(`FAILED: ${failure}`);
console.log(`${failures.length} failures`);
process.exitCode = failures.length === 0 ? 0 : 1;
