// Many clusters of three replicas on one deployment. See test/bench/README.md.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command, InvalidArgumentError } from 'commander';
import { printTable, say } from '../../src/cli/shared/output.ts';
import { integer } from '../edge/flags.ts';
import { provideKubectl } from '../runner/kubectl.ts';
import { isolated, networkNamespace } from '../runner/requirements.ts';
import { buildReference } from './reference.ts';
import { activeMemory } from './tenants/active.ts';
import { cloneSpeed, manifestsIn } from './tenants/clone.ts';
import type { Figure } from './tenants/figures.ts';
import { type Fleet, startFleet } from './tenants/fleet.ts';
import { quietBesideFlood } from './tenants/neighbor.ts';
import {
  awaitHibernation,
  createMany,
  creationFigures,
  idleCost,
  referenceStartMs,
  wakeLatency,
} from './tenants/population.ts';

interface Options {
  clusters: number;
  active: number;
  seconds: number;
  only: string[];
  manifests?: string;
  json?: string;
  local?: true;
  alone?: true;
}

const ROWS = ['create', 'idle', 'wake', 'flood', 'clone', 'active'];

const options = new Command('npm run bench:tenants --')
  .option('--clusters <n>', 'clusters for create, idle and wake', integer(20, 100_000), 1000)
  .option('--active <n>', 'clusters for active', integer(1, 1000), 100)
  .option('--seconds <n>', 'length of each observation in idle, flood and active', integer(1, 3600), 10)
  .option('--only <names>', 'rows, separated by commas', rowsOf, ROWS)
  .option('--manifests <dir>', 'YAML files for clone (those of the manifests suite)')
  .option('--json <file>', 'also write the figures to this file')
  .option('--local', 'measure `npm start` instead of the deploy bundle on bare workerd')
  .option('--alone', 'leave out the reference')
  .parse()
  .opts<Options>();
const wanted = (...rows: string[]): boolean => rows.some((row) => options.only.includes(row));
const figures: Figure[] = [];

for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130));
try {
  await run();
} catch (error) {
  say(`bench: ${(error as Error).message}`);
  process.exitCode = 1;
}
const verdict = ({ met }: Figure): string => (met === undefined ? '' : met ? 'met' : 'MISSED');
printTable(figures.map((each) => [each.name, String(+each.value.toFixed(2)), each.target ?? '', verdict(each)]));
if (options.json) writeFileSync(options.json, `${JSON.stringify(figures, null, 2)}\n`);
process.exit();

function rowsOf(text: string): string[] {
  if (text.split(',').every((name) => ROWS.includes(name))) return text.split(',');
  throw new InvalidArgumentError(`The rows are ${ROWS.join(', ')}.`);
}

async function run(): Promise<void> {
  if (process.platform !== 'linux') throw new Error('needs Linux, for /proc');
  const compares = wanted('create') && !options.alone;
  if (compares) await buildReference();
  const manifests = wanted('clone') ? await manifestsIn(options.manifests) : [];
  if (wanted('clone')) {
    provideKubectl();
    enterNetworkNamespace();
  }
  const folder = mkdtempSync(join(tmpdir(), 'gunwale-bench-'));
  process.on('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
  const referenceMs = compares ? await referenceStartMs(join(folder, 'reference')) : undefined;
  const onFleet = async (name: string, measure: (fleet: Fleet) => AsyncIterable<Figure>): Promise<void> => {
    await using fleet = await startFleet(join(folder, name), options.local === true);
    for await (const figure of measure(fleet)) figures.push(figure);
  };
  if (wanted('create', 'idle', 'wake')) await onFleet('many', (fleet) => population(fleet, referenceMs));
  if (wanted('flood')) await onFleet('flood', (fleet) => quietBesideFlood(fleet, options.seconds));
  if (wanted('clone')) await onFleet('clone', (fleet) => cloneSpeed(fleet, manifests));
  if (wanted('active')) figures.push(...(await activeMemory(options.active, options.seconds)));
}

async function* population(fleet: Fleet, referenceMs: number | undefined): AsyncGenerator<Figure> {
  const { clients, times } = await createMany(fleet, options.clusters);
  if (wanted('create')) yield* creationFigures(times, referenceMs);
  if (wanted('idle', 'wake')) yield* await awaitHibernation(fleet);
  if (wanted('idle')) yield* await idleCost(fleet, options.clusters, options.seconds);
  if (wanted('wake')) yield* await wakeLatency(clients);
}

/** The manifests register webhooks at Service addresses, which must not be dialed on a real network. */
function enterNetworkNamespace(): void {
  if (process.env.GUNWALE_BENCH_ISOLATED) return;
  if (!networkNamespace.met()) throw new Error(`clone needs ${networkNamespace.name}: leave it out with --only`);
  const command = isolated([process.execPath, ...process.execArgv, ...process.argv.slice(1)]);
  process.execve!('/usr/bin/env', ['env', 'GUNWALE_BENCH_ISOLATED=1', ...command], process.env);
}
