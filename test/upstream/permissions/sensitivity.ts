// Shows that the generator finds the routing faults of release 0.2.0. Nothing here adds or steers a request: the rules
// below only sort the differences that a normal run reports.
// usage: sensitivity.ts [--seeds 1-10] [--recordings DIR]
import { parseArgs } from 'node:util';
import { Tally } from '../../faults/tally.ts';
import { RELEASE_0_2_0, releaseFolder } from '../../support/release.ts';
import { compare, type Difference, explain, playReference } from './compare.ts';
import { checkOwners } from './owners/check.ts';
import { readRecordings } from './recording.ts';
import { parseSeeds } from './seeds.ts';
import { BOUND_USERS } from './users.ts';

const userOf = ({ request }: Difference): (typeof BOUND_USERS)[number] | undefined =>
  BOUND_USERS.find(({ name }) => name === request.user);
const isConfined = (one: Difference): boolean => userOf(one)?.namespace === 'a';

const FAULTS: Readonly<Record<string, (one: Difference) => boolean>> = {
  'a role in one namespace changes another namespace': (one) =>
    isConfined(one) && one.actual.changed.some((change) => /^namespaces (b|new) /.test(change)),
  'a role in one namespace reads another namespace': (one) =>
    isConfined(one) && one.request.method === 'GET' && one.actual.revealed.includes('Namespace b'),
  'a role in one namespace watches a cluster-scoped object': (one) =>
    isConfined(one) && one.actual.revealed.some((object) => /^(Node|ClusterRoleBinding) /.test(object)),
  'rights on pods give exec without pods/exec': (one) =>
    userOf(one)?.resources?.includes('pods/exec') === false &&
    one.actual.reached.some((call) => call.includes(' /exec/')),
};

const [root, tally] = [releaseFolder(RELEASE_0_2_0), new Tally()];
const { values } = parseArgs({
  options: { seeds: { type: 'string', default: '0-1' }, recordings: { type: 'string' } },
});
const seeds = parseSeeds(values.seeds);
const expected = values.recordings
  ? readRecordings(values.recordings, seeds)
  : await Array.fromAsync(playReference(seeds));
const permitted = (await Array.fromAsync(compare('default', expected, { root })))
  .flatMap(({ differences }) => differences)
  .filter((one) => one.expected.status === 404);
for (const [fault, shows] of Object.entries(FAULTS)) {
  const found = permitted.filter(shows);
  tally.verify(`${fault}: ${found.length} requests`, found.length > 0 ? [] : ['not found']);
  if (found[0]) console.log(`     ${explain(found[0])}`);
}

const violations = (await Array.fromAsync(checkOwners([1], [], root))).flatMap((result) => result.violations);
for (const effect of ['revealed', 'changed']) {
  const found = violations.filter((one) => one.startsWith(effect));
  tally.verify(
    `another owner's objects are ${effect}: ${found.length} requests`,
    found.length > 0 ? [] : ['not found'],
  );
  if (found[0]) console.log(`     ${found[0]}`);
}
tally.end();
