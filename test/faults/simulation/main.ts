// Plays simulated clusters, one for each seed, and checks everything that they did. A seed tells the whole run.
// usage: npm run simulate -- [--seeds N] [--seed FIRST] [--operations N] [--seconds N] [--jobs N]
//   [--scenario storage|lifecycle] [--random] [--sqlite] [--bail]
// --seed alone plays that one and tells its story; --seconds: no further seed is begun after so long;
// --bail: nor after a failure; --random: begins at a new seed; --jobs: processes, one per core by default.
//
// The real replica and keyspace client run on a simulated clock, network, sockets, alarms and disks. A crash loses the
// unsynced transactions. Calls are lost, delayed, reordered and duplicated. By default, seeds divisible by 3 play
// `lifecycle`. Once 50 seeds of a scenario have run, a fault or operation that never happened fails the run.
//
// `storage` (run.ts) is one shard of 1, 3 or 5 replicas that never loses its quorum for good. observer.ts checks Raft's
// safety properties at every step. history.ts checks linearizability, exactly-once writes, lists and watches at the
// end, and controllers.ts the fence between generations. Cancelled requests are not modelled, except for watches.
// Two seeds in seven have sparse traffic. They evict a replica at any moment at which it is idle, and lose alarms.
//
// `lifecycle` saves, restores, clones, moves, purges and recovers clusters of one or two shards, and fills their quota,
// while any party crashes after any message. It runs the storage and management code, but not the API server, the
// cluster controller or encryption, and no restore gives up a shard. Old members return after a recovery only while the
// network is reliable.

import { randomInt } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { endWithCounts } from '../tally.ts';
import { Player, playAlone } from './players.ts';
import { Report } from './report.ts';
import type { Options, Outcome } from './run.ts';
import { SCENARIOS, type Scenario, scenarioOf } from './scenario.ts';

const { values } = parseArgs({
  options: {
    seeds: { type: 'string' },
    seed: { type: 'string' },
    operations: { type: 'string', default: '2000' },
    seconds: { type: 'string' },
    scenario: { type: 'string' },
    jobs: { type: 'string', default: String(availableParallelism()) },
    random: { type: 'boolean', default: false },
    bail: { type: 'boolean', default: false },
    sqlite: { type: 'boolean', default: false },
  },
});
/** Of so many seeds one is played twice, to see that nothing but the seed decides the run. */
const AGAIN_EVERY = 100;
const PROGRESS_EVERY = 100;
const first = Number(values.seed ?? (values.random ? randomInt(1, 2 ** 31) : 1));
const seeds = Number(values.seeds ?? (values.seed === undefined ? (values.sqlite ? 20 : 1_000) : 1));
const operations = Number(values.operations);
const jobs = Number(values.jobs);
for (const [name, value] of Object.entries({ seed: first, seeds, operations, jobs })) {
  if (Number.isInteger(value) && value >= (name === 'seed' ? 0 : 1)) continue;
  console.error(`--${name} takes a positive integer`);
  process.exit(2);
}
const only = SCENARIOS.find((name) => name === values.scenario);
if (values.scenario !== only) {
  console.error(`--scenario takes ${SCENARIOS.join(' or ')}`);
  process.exit(2);
}
const scenarios = seeds === 1 || only !== undefined || values.sqlite ? [scenarioFor(first)] : SCENARIOS;
if (values.random) console.log(`first seed ${first}; again: ${commandFor(first)} --seeds ${seeds}`);
const startedAt = performance.now();
const deadline = values.seconds === undefined ? Number.POSITIVE_INFINITY : startedAt + Number(values.seconds) * 1_000;
const report = new Report();
let next = first;
/** Plays seeds that others have played before, and no more than those: it begins warm with each but the first. */
let repeater: Promise<Player> | undefined;

const players = Math.min(seeds, jobs);
await Promise.all(Array.from({ length: players }, () => playOn()));
(await repeater)?.end();
const seconds = (performance.now() - startedAt) / 1_000;

for (const line of report.lines()) console.log(line);
const pace = `${(report.operations / seconds).toFixed(0)} operations and ${(report.events / seconds).toFixed(0)} events a second`;
const hours = (report.simulatedMs / 3_600_000).toFixed(1);
console.log(`digest of every step: ${report.digest}`);
console.log(`${report.seeds} of ${seeds} seeds, ${report.operations} operations, ${hours} simulated hours; ${pace}`);
const missing = report.missing();
if (missing.length > 0) console.log(`FAIL what never happened: ${missing.join('; ')}`);
for (const failure of report.failed) tell(failure);
const failed = report.failed.length + (missing.length > 0 ? 1 : 0);
endWithCounts(report.seeds - report.failed.length, failed);

/** Has one process play seeds until none is left. */
async function playOn(): Promise<void> {
  const player = await Player.start(scenarios);
  while (next < first + seeds && performance.now() < deadline && !(values.bail && report.failed.length > 0)) {
    const seed = next++;
    const outcome = await play(player, seed);
    const isRepeated = seeds > 1 && seed % AGAIN_EVERY === 0 && outcome.error === undefined;
    report.add(scenarioFor(seed), isRepeated ? await repeat(outcome) : outcome);
    if (report.seeds % PROGRESS_EVERY === 0)
      console.error(
        `${report.seeds} seeds so far; failing: ${report.failed.map((each) => each.seed).join() || 'none'}`,
      );
  }
  player.end();
}

/** Plays a seed; one that fails is played again for its story. */
async function play(player: Player, seed: number): Promise<Outcome> {
  const options = optionsFor(seed, seeds === 1);
  const outcome = await player.play(options);
  return outcome.error === undefined || options.story ? outcome : playAgain(outcome, playAlone);
}

/** Plays a seed again in another process, which has another past. */
async function repeat(outcome: Outcome): Promise<Outcome> {
  repeater ??= Player.start(scenarios);
  const player = await repeater;
  return playAgain(outcome, (options) => player.play(options));
}

/** Plays a seed elsewhere and with its story: it must go as it went the first time and without one. */
async function playAgain(
  { seed, digest, error }: Outcome,
  elsewhere: (options: Options) => Promise<Outcome>,
): Promise<Outcome> {
  const again = await elsewhere(optionsFor(seed, true));
  if (again.digest === digest) return again;
  const different = `the run does not follow from its seed: its digest was ${digest} and is ${again.digest} elsewhere`;
  return { ...again, error: `${different}; ${error ?? again.error ?? ''}` };
}

/** A failure: what broke, the way to it, and the command that plays it again. */
function tell({ seed, error, story }: Outcome): void {
  const file = join(tmpdir(), `gunwale-simulation-${seed}.txt`);
  writeFileSync(file, `${story.join('\n')}\n`);
  console.log(`FAIL seed ${seed}: ${error?.slice(0, 4_000)}`);
  for (const line of story.slice(-25)) console.log(`     ${line.slice(0, 400)}`);
  console.log(`     the whole story: ${file}`);
  console.log(`     again: ${commandFor(seed)}`);
}

/** Only the storage scenario keeps databases in files. */
function scenarioFor(seed: number): Scenario {
  return only ?? (values.sqlite ? 'storage' : scenarioOf(seed));
}

function optionsFor(seed: number, story: boolean): Options {
  return { seed, scenario: scenarioFor(seed), operations, files: values.sqlite, story };
}

function commandFor(seed: number): string {
  const flags = `${only === undefined ? '' : ` --scenario ${only}`}${values.sqlite ? ' --sqlite' : ''}`;
  return `npm run simulate -- --seed ${seed} --operations ${operations}${flags}`;
}
