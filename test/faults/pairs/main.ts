// Starts every ordered pair of management operations on one cluster while a client writes to it.
// usage: main.ts [--seed N] [--sample COUNT] [--part I/N] [--only REGEX] [--case NAME [--calls]] [--upgrade | --released]
//                [--from 0.3.0|0.4.0]
// --sample: only the first cases of the seeded order; --only: those whose name matches;
// --case: replays one and tells its story, with --calls every storage call; --released: runs on a release;
// --upgrade: instead of pairs, a release begins each operation and the checkout finishes it on the same disks;
// --from: that release, by default 0.3.0.
//
// A case is named FIRST/SECOND/SHAPE/POINT[/stale]. The second operation starts at a storage call in that third of the
// first. With `stale`, a run of the controller also stalls at a call, a stand-in in another isolate does its work, and
// the run continues later, mostly after everything has finished.
//
// The replicas, the API and the Cluster controller with its scheduler are real, on a simulated clock. A run starts only
// when the outbox or a timer asks for one. Once none does, checks.ts checks that the objects are those of one serial
// order, that the spec is in effect in every group, and that nothing is left over. An operation may be rejected if the
// message names the other one. It must then have changed nothing, and succeed when it is repeated.
import { parseArgs } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import { RELEASE_0_3_0, RELEASE_0_4_0 } from '../../support/release.ts';
import { NO_FAST_API_CALLS } from '../../support/v8-flags.ts';
import { endWithCounts } from '../tally.ts';
import { casesOf, describeFault, nameOf, Planner } from './cases.ts';
import type { Fault } from './checks.ts';
import { loadCode } from './code.ts';
import { play } from './play.ts';

setFlagsFromString(NO_FAST_API_CALLS);

/** Of so many cases one is played twice, to see that nothing but the seed decides it. */
const AGAIN_EVERY = 50;
const PROGRESS_EVERY = 50;
const RELEASES = new Map(Object.entries({ '0.3.0': RELEASE_0_3_0, '0.4.0': RELEASE_0_4_0 }));

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    sample: { type: 'string' },
    part: { type: 'string', default: '1/1' },
    only: { type: 'string', default: '' },
    case: { type: 'string' },
    calls: { type: 'boolean', default: false },
    upgrade: { type: 'boolean', default: false },
    released: { type: 'boolean', default: false },
    from: { type: 'string', default: '0.3.0' },
  },
});

function usage(message: string): never {
  console.error(message);
  process.exit(2);
}

const positive = (name: string, text = ''): number =>
  /^[1-9]\d*$/.test(text) ? Number(text) : usage(`--${name} takes positive integers, not "${text}"`);
const seed = positive('seed', values.seed);
const [part, parts] = [0, 1].map((index) => positive('part', values.part.split('/')[index])) as [number, number];
if (values.upgrade && values.released) usage('--upgrade and --released exclude each other');
const release = RELEASES.get(values.from) ?? usage(`--from takes ${[...RELEASES.keys()].join(' or ')}`);
const only = new RegExp(values.only);
const cases = casesOf(values.upgrade ? 'upgrades' : 'pairs', seed)
  .filter((each) => (values.case === undefined ? only.test(nameOf(each)) : nameOf(each) === values.case))
  .slice(0, values.sample === undefined ? undefined : positive('sample', values.sample))
  .filter((_, index) => index % parts === part - 1);
if (cases.length === 0) usage('no case matches; a name is FIRST/SECOND/SHAPE/POINT[/stale]');

const mode = values.upgrade ? '--upgrade' : values.released ? '--released' : undefined;
const code = await loadCode(mode && release);
const planner = new Planner(code, seed, values.upgrade ? await loadCode() : undefined);
const flags = `--seed ${seed}${mode ? ` ${mode} --from ${values.from}` : ''}`;
const counts = { passed: 0, failed: 0, stale: 0, rejections: 0, calls: 0 };

function report(name: string, faults: Fault[]): void {
  counts[faults.length > 0 ? 'failed' : 'passed']++;
  if (faults.length > 0) console.log(`FAIL ${name}`);
  for (const fault of faults.slice(0, 5)) console.log(`     ${describeFault(fault).slice(0, 1_000)}`);
}

for (const [index, each] of cases.entries()) {
  const [name, plan] = [nameOf(each), await planner.planOf(each)];
  const verbosity = values.calls ? 'calls' : 'story';
  const { faults, staleRun, rejections, calls, digest } = await play(code, plan, values.case ? verbosity : 'quiet');
  if (index % AGAIN_EVERY === AGAIN_EVERY - 1 && (await play(code, plan)).digest !== digest)
    faults.push({ check: 'client', message: 'the case went differently when it was played again' });
  report(name, faults);
  if (faults.length > 0) console.log(`     again: node test/faults/pairs/main.ts ${flags} --case ${name}`);
  counts.stale += Number(staleRun !== undefined);
  counts.rejections += rejections;
  counts.calls += calls;
  if (index % PROGRESS_EVERY === PROGRESS_EVERY - 1) console.log(`${index + 1} of ${cases.length} cases`);
}
for (const [name, faults] of planner.faults) report(name, faults);
console.log(
  `${cases.length} cases, ${counts.calls} storage calls, ${counts.stale} stale runs, ${counts.rejections} rejections`,
);
endWithCounts(counts.passed, counts.failed);
