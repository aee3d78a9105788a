// Shows that the suite finds the faults of release 0.3.0 that lose data. Nothing here adds or steers a case: the rules
// below only sort the failures of a normal run. Cases are independent, so those that no open rule concerns are left out.
// usage: sensitivity.ts [--seed N]
import { parseArgs } from 'node:util';
import { RELEASE_0_3_0 } from '../../support/release.ts';
import { Tally } from '../tally.ts';
import { type Case, casesOf, describeFault, nameOf, Planner } from './cases.ts';
import type { Fault } from './checks.ts';
import { loadCode } from './code.ts';
import { type Outcome, play } from './play.ts';

const pairs = ({ first, second }: Case, one: RegExp, other: RegExp): boolean =>
  (one.test(first) && other.test(second)) || (one.test(second) && other.test(first));

interface Kind {
  /** Whether a failure of this case could be of this kind. */
  concerns(each: Case): boolean;
  shows(fault: Fault, outcome: Outcome): boolean;
}

const KINDS: Record<string, Kind> = {
  "a stale run erases a clone's writes": {
    concerns: (each) => each.isStale && pairs(each, /clone/, /^(?!restore|add-shards|remove-shards)/),
    // Only the writer's values begin with the name of their cluster.
    shows: ({ check, cluster, message }, { staleRun }) =>
      check === 'objects' && message.includes(`is lost (${cluster}-`) && staleRun?.includes(` of ${cluster} `) === true,
  },
  'a restore during a change of shards loses or revives objects': {
    concerns: (each) => !each.isStale && pairs(each, /restore/, /shards/),
    shows: ({ check, message }) => check === 'objects' && /is (lost|revived)/.test(message),
  },
  'a new shard misses a change of replicas': {
    concerns: (each) => !each.isStale && pairs(each, /move/, /add-shards/),
    shows: ({ check, message }) => check === 'groups' && /voters of (leases|events)/.test(message),
  },
};

const { values } = parseArgs({ options: { seed: { type: 'string', default: '1' } } });
const [code, seed, tally] = [await loadCode(RELEASE_0_3_0), Number(values.seed), new Tally()];
const planner = new Planner(code, seed);
const missing = new Map(Object.entries(KINDS));
for (const [index, each] of casesOf('pairs', seed).entries()) {
  const kinds = [...missing].filter(([, { concerns }]) => concerns(each));
  if (kinds.length === 0) continue;
  const outcome = await play(code, await planner.planOf(each));
  for (const [kind, { shows }] of kinds) {
    const fault = outcome.faults.find((one) => shows(one, outcome));
    if (fault === undefined) continue;
    missing.delete(kind);
    tally.verify(`${kind}: case ${index + 1} of the suite`, []);
    console.log(`     ${describeFault(fault)}`);
    console.log(`     again: node test/faults/pairs/main.ts --seed ${seed} --released --case ${nameOf(each)}`);
  }
}
for (const kind of missing.keys()) tally.verify(kind, ['not found']);
// Otherwise the failures could be the suite's own.
tally.verify(
  'each operation passes alone',
  planner.faults.flatMap(([name, faults]) => faults.map((fault) => `${name}: ${describeFault(fault)}`)),
);
tally.end();
