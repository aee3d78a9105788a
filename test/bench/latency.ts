// Everyday tasks on the edge rig, from each region, beside the reference behind a relay with the same round trip.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command, Option } from 'commander';
import { integer } from '../edge/flags.ts';
import { DEFAULT_REGIONS } from '../edge/rig/platform/index.ts';
import { referenceSite, rigSite, type Site } from './latency/sites.ts';
import { TASKS, type Task, Tools } from './latency/tasks.ts';
import { buildReferenceWithNodes } from './preview-servers.ts';
import { summarize, summaryText } from './rounds.ts';

const REFERENCE = 'reference';
const CLIENTS = ['rotating', ...DEFAULT_REGIONS, REFERENCE];
const NAMES = Object.keys(TASKS);
const DELAYS = [0, 100];

const options = new Command('npm run bench:latency --')
  .addOption(new Option('--task <names...>', 'what to run').choices(NAMES).default(NAMES))
  .addOption(
    new Option('--client <names...>', `where the client is; the leader is in ${DEFAULT_REGIONS[0]}`)
      .choices(CLIENTS)
      .default(CLIENTS),
  )
  .addOption(
    new Option('--rtt <ms...>', 'round trips between regions, and to the reference')
      .argParser((text, before: number[]) => [...(before === DELAYS ? [] : before), integer(0, 1_000)(text)])
      .default(DELAYS),
  )
  .option('--rounds <n>', 'runs of each task; the median and the range are printed', integer(1, 100), 3)
  .parse()
  .opts<{ task: (keyof typeof TASKS)[]; client: string[]; rtt: number[]; rounds: number }>();
const folder = mkdtempSync(join(tmpdir(), 'gunwale-bench-'));
process.on('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));

try {
  const tasks = options.task.map((name): Task => TASKS[name]);
  const compares = options.client.includes(REFERENCE) && tasks.some(({ hasReference }) => hasReference);
  if (!compares && options.client.every((name) => name === REFERENCE))
    throw new Error('the reference cannot run these tasks');
  for (const { prepare } of tasks) await prepare?.();
  if (compares) await buildReferenceWithNodes();
  for (const rtt of options.rtt) await compare(rtt, tasks, options.client);
} catch (error) {
  console.error(`bench: ${(error as Error).message}`);
  process.exitCode = 1;
}
process.exit();

/** One server runs at a time. */
async function compare(rtt: number, tasks: readonly Task[], clients: readonly string[]): Promise<void> {
  const cells = new Map<string, string>();
  const visit = async (start: (data: string) => Promise<Site>, some: readonly Task[], from: readonly string[]) => {
    if (some.length === 0 || from.length === 0) return;
    const data = mkdtempSync(join(folder, 'run-'));
    const site = await start(data);
    try {
      for (const client of from) {
        site.moveTo(client);
        for (const task of some) {
          const cell = await measure(task, new Tools(site, data));
          cells.set(`${client} ${task.title}`, cell);
          console.error(`${rtt} ms, ${client}, ${task.title}: ${cell}`);
        }
      }
    } finally {
      await site.stop();
    }
  };
  const isReference = (client: string): boolean => client === REFERENCE;
  const [regions, shared] = [clients.filter((one) => !isReference(one)), tasks.filter((one) => one.hasReference)];
  await visit(() => rigSite(rtt), tasks, regions);
  await visit((data) => referenceSite(rtt, data), shared, clients.filter(isReference));
  printRow(`Seconds with a round trip of ${rtt} ms`, clients);
  for (const { title } of tasks)
    printRow(
      title,
      clients.map((client) => cells.get(`${client} ${title}`) ?? '-'),
    );
}

async function measure({ setUp, run, cleanUp }: Task, tools: Tools): Promise<string> {
  const seconds: number[] = [];
  for (let round = 0; round < options.rounds; round++) {
    await setUp?.(tools);
    const started = performance.now();
    await run(tools);
    seconds.push((performance.now() - started) / 1000);
    await cleanUp(tools);
  }
  return seconds.length > 1 ? summaryText(summarize(seconds), 1) : seconds[0]!.toFixed(1);
}

function printRow(title: string, cells: readonly string[]): void {
  console.log(title.padEnd(38) + cells.map((cell) => cell.padStart(21)).join(''));
}
