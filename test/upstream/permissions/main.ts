// Sends seeded requests as users with few rights, and compares the status, the objects revealed, the changes and the
// calls to kubelets and pods with kube-apiserver's. KUBERNETES_VERSION selects the release.
// usage: sh test/runner/network.sh node test/upstream/permissions/main.ts [FLAG]...
//   --seeds 1-10                    default: 1, which is recorded in testdata
//   --live | --recordings DIR       run the reference, or read what record.ts wrote
//   --target default|created|edge   edge needs --live
//   --match TEXT                    send only the requests whose description contains this
//   --examples N                    differences to print of each kind
//   --root DIR                      the checkout that a local server runs from
import { parseArgs } from 'node:util';
import { Tally } from '../../faults/tally.ts';
import { compare, type Difference, explain, playReference } from './compare.ts';
import { describe, type Request } from './generator.ts';
import { readRecordings } from './recording.ts';
import { parseSeeds, SAMPLE } from './seeds.ts';
import { TARGETS, type Target } from './servers.ts';
import { TOLERATED } from './tolerated.ts';

const EFFECTS = ['revealed', 'changed', 'reached'] as const;

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '1' },
    live: { type: 'boolean' },
    recordings: { type: 'string', default: SAMPLE },
    target: { type: 'string', default: 'default' },
    match: { type: 'string', default: '' },
    examples: { type: 'string', default: '3' },
    root: { type: 'string' },
  },
});
const target = values.target as Target;
if (target === 'edge' && (!values.live || values.root))
  throw new Error('--target edge needs --live, and takes no --root.');
if (!Object.hasOwn(TARGETS, target)) throw new Error(`--target must be one of ${Object.keys(TARGETS).join(', ')}.`);
if (!/^\d+$/.test(values.examples)) throw new Error('--examples takes a whole number.');

function kindOf({ expected, actual }: Difference): string {
  const effects = EFFECTS.filter((effect) => String(expected[effect]) !== String(actual[effect]));
  return [`reference ${expected.status}, Gunwale ${actual.status}`, ...effects].join(', ');
}

/** Prints the differences by kind, and returns how many are not tolerated. */
function report(differences: readonly Difference[]): number {
  const byRule = Map.groupBy(differences, (one) => TOLERATED.find((rule) => rule.applies(one, target)));
  for (const [rule, { length }] of byRule) if (rule) console.log(`${length} tolerated: ${rule.reason}`);
  const failures = byRule.get(undefined) ?? [];
  for (const [kind, group] of Map.groupBy(failures, kindOf)) {
    console.log(`${group.length} of: ${kind}`);
    for (const one of group.slice(0, Number(values.examples))) console.log(`     ${explain(one)}`);
  }
  return failures.length;
}

const seeds = parseSeeds(values.seeds);
const expected = values.live
  ? await Array.fromAsync(playReference(seeds, target))
  : readRecordings(values.recordings, seeds);
const filter = (request: Request): boolean => describe(request).includes(values.match);
const tally = new Tally();

for await (const { seed, outcomes, differences } of compare(target, expected, { root: values.root, filter })) {
  const failures = report(differences);
  const counts = EFFECTS.map((effect) => `${outcomes.filter((one) => one[effect].length > 0).length} ${effect}`);
  tally.verify(`${target}, seed ${seed}: ${outcomes.length} requests (${counts.join(', ')} something)`, [
    ...(failures > 0 ? [`${failures} differ from the reference`] : []),
    ...(outcomes.length === 0 ? ['no request matches --match'] : []),
  ]);
}
tally.end();
