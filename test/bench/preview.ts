// From nothing to a rolled-out chart, 1,000 pods, a rolling update, a Job and devices: `gunwale run` beside the reference. Linux only.
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Command, Option } from 'commander';
import { integer } from '../edge/flags.ts';
import { provideKubectl } from '../runner/kubectl.ts';
import { buildReferenceWithNodes, referenceWithNodes, runWithNodes, type StartWithNodes } from './preview-servers.ts';
import { residentMiB, totalCpuMs } from './processes.ts';
import { provideHelm } from './tools.ts';

interface Figures {
  seconds: number;
  mib: number;
  cpu: number;
}

type CommandLine = [program: string, ...args: string[]];

interface Scenario {
  name: string;
  nodes: number;
  /** Whether the start of the server and its nodes is timed. */
  fromNothing: boolean;
  /** Not timed. */
  setup?: CommandLine[];
  commands: CommandLine[];
}

const SCENARIOS = ['chart', 'pods', 'rollout', 'job', 'devices'] as const;
type ScenarioName = (typeof SCENARIOS)[number];
/** The rolling update's `maxSurge`, and the Job's `parallelism`. */
const STEP = 10;
const TIMEOUT = '--timeout=30m';
const ROLLED_OUT: CommandLine = ['kubectl', 'rollout', 'status', 'deployment/web', TIMEOUT];

const { scenario, rounds, pods, nodes, alone } = new Command('npm run bench:preview --')
  .addOption(new Option('--scenario <names...>', 'what to run').choices(SCENARIOS).default(SCENARIOS))
  .option('--rounds <n>', 'runs of each scenario; the medians are printed', integer(1, 100), 3)
  .option(
    '--pods <n>',
    'pods of each scenario (default: 1000 for pods and devices, 2000 for rollout and job)',
    integer(1, 10_000),
  )
  .option('--nodes <n>', 'their nodes (default: 100, or 125 for devices)', integer(1, 1_000))
  .option('--alone', 'leave out the reference')
  .parse()
  .opts<{ scenario: ScenarioName[]; rounds: number; pods?: number; nodes?: number; alone?: true }>();
const execute = promisify(execFile);
const folder = mkdtempSync(join(tmpdir(), 'gunwale-bench-'));
const servers: [string, StartWithNodes][] = [['gunwale', runWithNodes]];
if (!alone) servers.push(['reference', referenceWithNodes]);
process.on('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));

try {
  provideKubectl();
  if (!alone) await buildReferenceWithNodes();
  const scenarios = await Promise.all(scenario.map(prepare));
  printRow('scenario', 'server', ['seconds', 'MiB', 'CPU s']);
  for (const each of scenarios) await compare(each);
} catch (error) {
  console.error(`bench: ${(error as Error).message}`);
  process.exitCode = 1;
}
process.exit();

async function prepare(name: ScenarioName): Promise<Scenario> {
  if (name === 'chart') {
    const [helm, chart] = [await provideHelm(), join(folder, 'web')];
    await execute(helm, ['create', chart]);
    return { name, nodes: 3, fromNothing: true, commands: [[helm, 'install', 'web', chart, '--wait']] };
  }
  const count = pods ?? (name === 'pods' || name === 'devices' ? 1_000 : 2_000);
  const base = { name: `${name} ${count}`, nodes: nodes ?? (name === 'devices' ? 125 : 100), fromNothing: false };
  if (name === 'devices') return { ...base, ...deviceCommands(count, base.nodes) };
  const create: CommandLine = ['kubectl', 'create', 'deployment', 'web', '--image=nginx', `--replicas=${count}`];
  if (name === 'pods') return { ...base, commands: [create, ROLLED_OUT] };
  if (name === 'job') return { ...base, commands: jobCommands(count) };
  const strategy = JSON.stringify({ spec: { strategy: { rollingUpdate: { maxSurge: STEP, maxUnavailable: 0 } } } });
  return {
    ...base,
    setup: [
      create,
      ['kubectl', 'expose', 'deployment', 'web', '--port=80'],
      ['kubectl', 'patch', 'deployment', 'web', '--patch', strategy],
      ROLLED_OUT,
    ],
    commands: [['kubectl', 'set', 'image', 'deployment/web', 'nginx=nginx:next'], ROLLED_OUT],
  };
}

/** The nodes have as many devices as there are pods. The script reads the nodes' names, which differ between the sides. */
function deviceCommands(replicas: number, nodes: number): Pick<Scenario, 'setup' | 'commands'> {
  const write = (name: string, items: object[]): string => {
    writeFileSync(join(folder, name), items.map((item) => JSON.stringify(item)).join('\n'));
    return join(folder, name);
  };
  const object = (kind: string, name: string, spec: object, apiVersion = 'resource.k8s.io/v1'): object => ({
    apiVersion,
    kind,
    metadata: { name },
    spec,
  });
  const [driver, labels] = ['gpu.example.com', { app: 'web' }];
  const devices = Array.from({ length: Math.ceil(replicas / nodes) }, (_, i) => ({
    name: `gpu-${i}`,
    attributes: { model: { string: 'a100' } },
  }));
  const pool = { name: 'NODE', resourceSliceCount: 1 };
  const slice = write('slice.json', [object('ResourceSlice', 'NODE', { driver, nodeName: 'NODE', pool, devices })]);
  const selectors = [{ cel: { expression: `device.attributes['${driver}'].model == 'a100'` } }];
  const requests = [{ name: 'gpu', exactly: { deviceClassName: 'gpu' } }];
  const shared = write('class.json', [
    object('DeviceClass', 'gpu', { selectors }),
    object('ResourceClaimTemplate', 'gpu', { spec: { devices: { requests } } }),
  ]);
  const resourceClaims = [{ name: 'gpu', resourceClaimTemplateName: 'gpu' }];
  const template = { metadata: { labels }, spec: { containers: [{ name: 'web', image: 'nginx' }], resourceClaims } };
  const spec = { replicas, selector: { matchLabels: labels }, template };
  const publish =
    'for node in $(kubectl get nodes -o jsonpath={..metadata.name}); do sed "s/NODE/$node/g" "$1"; done | kubectl create --filename -';
  return {
    setup: [
      ['sh', '-c', publish, 'sh', slice],
      ['kubectl', 'create', '--filename', shared],
    ],
    commands: [
      ['kubectl', 'create', '--filename', write('web.json', [object('Deployment', 'web', spec, 'apps/v1')])],
      ROLLED_OUT,
    ],
  };
}

function jobCommands(completions: number): CommandLine[] {
  const file = join(folder, 'job.json');
  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'work', image: 'busybox' }] } };
  const spec = { completions, parallelism: STEP, template };
  writeFileSync(file, JSON.stringify({ apiVersion: 'batch/v1', kind: 'Job', metadata: { name: 'work' }, spec }));
  return [
    ['kubectl', 'create', '--filename', file],
    ['kubectl', 'wait', '--for=condition=Complete', 'job/work', TIMEOUT],
  ];
}

/** Alternates between the servers, one at a time. */
async function compare(scenario: Scenario): Promise<void> {
  const runs = servers.map((): Figures[] => []);
  for (let round = 0; round < rounds; round++)
    for (const [i, [, start]] of servers.entries()) runs[i]!.push(await measure(scenario, start));
  const medians = runs.map((all) =>
    (['seconds', 'mib', 'cpu'] as const).map((name) => all.map((run) => run[name]).sort((a, b) => a - b)[rounds >> 1]!),
  );
  for (const [i, [seconds, mib, cpu]] of medians.entries())
    printRow(scenario.name, servers[i]![0], [seconds!.toFixed(2), mib!.toFixed(0), cpu!.toFixed(2)]);
  const [ours, theirs] = medians;
  const ratios = theirs?.map((figure, i) => (ours![i]! / figure).toFixed(2));
  if (ratios) printRow(scenario.name, 'ratio', ratios);
}

async function measure(
  { nodes, fromNothing, setup = [], commands }: Scenario,
  start: StartWithNodes,
): Promise<Figures> {
  const data = mkdtempSync(join(folder, 'run-'));
  const server = await start(data, nodes);
  try {
    const env = { ...process.env, KUBECONFIG: server.kubeconfig, KUBECACHEDIR: join(data, 'cache') };
    for (const [name, ...args] of setup) await execute(name, args, { env });
    const cpuBefore = fromNothing ? 0 : totalCpuMs(server);
    const started = performance.now() - (fromNothing ? server.startMs : 0);
    for (const [name, ...args] of commands) await execute(name, args, { env, maxBuffer: Infinity });
    const seconds = (performance.now() - started) / 1000;
    return { seconds, mib: residentMiB(server), cpu: (totalCpuMs(server) - cpuBefore) / 1000 };
  } finally {
    await server.stop();
    rmSync(data, { recursive: true, force: true });
  }
}

function printRow(scenario: string, server: string, cells: string[]): void {
  console.log(scenario.padEnd(14) + server.padEnd(10) + cells.map((cell) => cell.padStart(9)).join(''));
}
