// Breaks a copy of the tree in one known way after the other, and shows that the tests notice each: a seed of the
// simulation, else a unit test. Which one is in mutations/seeds.json; the same must be green without a mutation.
// usage: npm run test:mutations -- [NAME...] [--find N] [--scenario NAME] [--rig]
// --rig: takes the mutations of mutations/rig instead, which a test on the edge rig must notice.
// --find N: looks for the first seed from 1 on that notices, N at most, and writes it down; --scenario: in that one.

import { spawn } from 'node:child_process';
import { rm, writeFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { editedCheckout, patchesIn } from './edits/index.ts';
import { fileOf, MUTATIONS, RIG_MUTATIONS, readNotices } from './mutations/notices.ts';
import { Tally } from './tally.ts';

const UNIT_TESTS = [
  'test/unit/durable-objects/raft',
  'test/unit/durable-objects/keyspace',
  'test/unit/keyspace',
  'test/unit/durable-objects/replica',
  'test/unit/apiserver/tenants',
  'test/unit/apiserver/flowcontrol',
];
const OPERATIONS = 1_000;
/** Seeds that are searched when the known one no longer notices a mutation: other changes shift what a seed does. */
const TRIES = 300;

interface Played {
  code: number | null;
  output: string;
}

const root = join(import.meta.dirname, '../..');
const { values, positionals } = parseArgs({
  options: { find: { type: 'string' }, scenario: { type: 'string' }, rig: { type: 'boolean' } },
  allowPositionals: true,
});
const patches = values.rig ? RIG_MUTATIONS : MUTATIONS;
const seedsFile = join(root, patches, 'seeds.json');
const seeds = readNotices(join(root, patches));
const names = patchesIn(patches).filter((name) => positionals.length === 0 || positionals.includes(name));
const tally = new Tally();
const verify = (ok: boolean, title: string, detail = ''): void => tally.verify(title, ok ? [] : [detail]);

const queue = [...names];
await Promise.all(Array.from({ length: availableParallelism() }, () => mutateOn()));
if (values.find === undefined) await playUnmutated();
else
  await writeFile(
    seedsFile,
    `${JSON.stringify(seeds, Object.keys(seeds).sort().concat('seed', 'scenario', 'by'), 2)}\n`,
  );
tally.end();

async function mutateOn(): Promise<void> {
  for (let name = queue.shift(); name !== undefined; name = queue.shift()) {
    let copy: string | undefined;
    try {
      copy = editedCheckout(`${patches}/${name}.patch`, ['test', 'vitest.config.ts']);
      await notice(name, copy);
    } catch (error) {
      verify(false, `${name}: the mutation runs`, String(error));
    } finally {
      if (copy !== undefined) await rm(copy, { recursive: true, force: true });
    }
  }
}

/** Plays seeds on the broken copy until one fails as it should. */
async function notice(name: string, copy: string): Promise<void> {
  const known = seeds[name];
  if (known !== undefined && known.seed === undefined && values.find === undefined)
    return noticeInUnitTests(name, copy);
  const recorded = values.find === undefined ? known?.seed : undefined;
  const scenario = values.scenario ?? known?.scenario;
  let played = recorded === undefined ? undefined : await play(copy, scenario, recorded);
  if (played === undefined || played.code === 0) played = await play(copy, scenario, 1, Number(values.find ?? TRIES));
  // A copy that does not even start proves nothing.
  const [, seed, by] = /^FAIL seed (\d+): (.*)$/m.exec(played.output) ?? [];
  if (by === undefined && recorded === undefined) return noticeInUnitTests(name, copy);
  verify(by !== undefined, `${name}: noticed by seed ${seed}: ${by?.slice(0, 160)}`, played.output.slice(-2_000));
  if (by !== undefined) seeds[name] = { seed: Number(seed), scenario, by: by.slice(0, by.indexOf(':')) };
}

async function noticeInUnitTests(name: string, copy: string): Promise<void> {
  const known = values.find === undefined ? fileOf(seeds[name]) : undefined;
  const { code, output } = await unitTests(copy, known === undefined ? UNIT_TESTS : [known]);
  const by = /^ *not ok \d+ - (.*?)(?: # time=.*)?$/m.exec(output)?.[1];
  verify(code !== 0 && by !== undefined, `${name}: noticed by the unit tests: ${by}`, output.slice(-2_000));
  if (by !== undefined) seeds[name] = { by };
}

function unitTests(folder: string, files: readonly string[]): Promise<Played> {
  const vitest = join(root, 'node_modules/vitest/vitest.mjs');
  return run(folder, process.execPath, [
    vitest,
    'run',
    '--root',
    folder,
    '--reporter=tap-flat',
    '--bail=1',
    // Without a project, vitest takes those of the unit tests.
    ...(values.rig ? ['--project=edge'] : []),
    ...files,
  ]);
}

/** The tree as it is passes every seed by which a mutation was noticed. */
async function playUnmutated(): Promise<void> {
  const runs = names.flatMap((name) => (seeds[name]?.seed === undefined ? [] : seeds[name]));
  const wanted = [...new Map(runs.map((run) => [`${run.scenario} ${run.seed}`, run])).values()];
  await Promise.all(
    Array.from({ length: availableParallelism() }, async () => {
      for (let next = wanted.shift(); next !== undefined; next = wanted.shift()) {
        const { seed, scenario = 'storage' } = next;
        const { code, output } = await play(root, scenario, seed!);
        verify(code === 0, `no mutation: ${scenario} seed ${seed} is green`, output.slice(-2_000));
      }
    }),
  );
  const files = [...new Set(names.flatMap((name) => fileOf(seeds[name]) ?? []))];
  if (files.length === 0) return;
  const { code, output } = await unitTests(root, files);
  verify(code === 0, 'no mutation: the unit tests are green', output.slice(-2_000));
}

function play(folder: string, scenario: string | undefined, seed: number, count = 1): Promise<Played> {
  const program = join(folder, 'test/faults/simulation/main.ts');
  const args = ['--no-warnings', program, '--seed', String(seed), '--operations', String(OPERATIONS)];
  // Mutations already run side by side, one on each core.
  const jobs = String(Math.ceil(availableParallelism() / names.length));
  const choice = ['--scenario', scenario ?? 'storage', '--seeds', String(count), '--jobs', jobs, '--bail'];
  return run(folder, process.execPath, [...args, ...choice]);
}

function run(cwd: string, command: string, args: readonly string[]): Promise<Played> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { cwd, stdio: ['ignore', 'pipe', 'pipe'] });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk: Buffer) => {
        output += chunk.toString();
      });
    }
    child.on('error', reject);
    child.on('close', (code) => resolve({ code, output }));
  });
}
