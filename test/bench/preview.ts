// From nothing to a rolled-out chart, and 1,000 pods on 100 nodes: `gunwale run` beside the reference. Linux only.
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Command } from 'commander';
import { findHelm } from '../edge/acceptance/helm.ts';
import { integer } from '../edge/flags.ts';
import { program } from '../runner/requirements.ts';
import { referenceWithNodes, runWithNodes, type StartWithNodes, workloadBinaries } from './preview-servers.ts';
import { residentMiB } from './processes.ts';

interface Figures {
  seconds: number;
  mib: number;
}

interface Scenario {
  name: string;
  nodes: number;
  /** Whether the start of the server and its nodes is timed. */
  fromNothing: boolean;
  commands: [program: string, ...args: string[]][];
}

const { rounds, pods, nodes, alone } = new Command('npm run bench:preview --')
  .option('--rounds <n>', 'runs of each scenario; the medians are printed', integer(1, 100), 3)
  .option('--pods <n>', 'pods of the large rollout', integer(1, 100_000), 1_000)
  .option('--nodes <n>', 'its nodes', integer(1, 1_000), 100)
  .option('--alone', 'leave out the reference')
  .parse()
  .opts<{ rounds: number; pods: number; nodes: number; alone?: true }>();
const execute = promisify(execFile);
const helm = findHelm();
const folder = mkdtempSync(join(tmpdir(), 'gunwale-bench-'));
const servers: [string, StartWithNodes][] = [['gunwale', runWithNodes]];
if (!alone) servers.push(['reference', referenceWithNodes]);
process.on('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));

try {
  const missing = [program('kubectl'), ...(alone ? [] : [workloadBinaries])].find(({ met }) => !met());
  if (missing || helm === undefined) throw new Error(`needs ${missing?.name ?? 'helm on PATH'}`);
  const chart = join(folder, 'web');
  await execute(helm, ['create', chart]);
  printRow('scenario', 'server', ['seconds', 'MiB']);
  await compare({ name: 'chart', nodes: 3, fromNothing: true, commands: [[helm, 'install', 'web', chart, '--wait']] });
  await compare({
    name: `${pods} pods`,
    nodes,
    fromNothing: false,
    commands: [
      ['kubectl', 'create', 'deployment', 'web', '--image=nginx', `--replicas=${pods}`],
      ['kubectl', 'rollout', 'status', 'deployment/web', '--timeout=10m'],
    ],
  });
} catch (error) {
  console.error(`bench: ${(error as Error).message}`);
  process.exitCode = 1;
}
process.exit();

/** Alternates between the servers, one at a time. */
async function compare(scenario: Scenario): Promise<void> {
  const runs = servers.map((): Figures[] => []);
  for (let round = 0; round < rounds; round++)
    for (const [i, [, start]] of servers.entries()) runs[i]!.push(await measure(scenario, start));
  const medians = runs.map((all) =>
    (['seconds', 'mib'] as const).map((name) => all.map((run) => run[name]).sort((a, b) => a - b)[rounds >> 1]!),
  );
  for (const [i, [seconds, mib]] of medians.entries())
    printRow(scenario.name, servers[i]![0], [seconds!.toFixed(2), mib!.toFixed(0)]);
  const [ours, theirs] = medians;
  const ratios = theirs?.map((figure, i) => (ours![i]! / figure).toFixed(2));
  if (ratios) printRow(scenario.name, 'ratio', ratios);
}

async function measure({ nodes, fromNothing, commands }: Scenario, start: StartWithNodes): Promise<Figures> {
  const data = mkdtempSync(join(folder, 'run-'));
  const server = await start(data, nodes);
  try {
    const env = { ...process.env, KUBECONFIG: server.kubeconfig, KUBECACHEDIR: join(data, 'cache') };
    const started = performance.now() - (fromNothing ? server.startMs : 0);
    for (const [name, ...args] of commands) await execute(name, args, { env });
    return { seconds: (performance.now() - started) / 1000, mib: residentMiB(server) };
  } finally {
    await server.stop();
    rmSync(data, { recursive: true, force: true });
  }
}

function printRow(scenario: string, server: string, cells: string[]): void {
  console.log(scenario.padEnd(12) + server.padEnd(10) + cells.map((cell) => cell.padStart(9)).join(''));
}
