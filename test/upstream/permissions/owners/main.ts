// Sends seeded requests to `system` as owners, and checks that none sees or changes anything of another's.
// usage: sh test/runner/network.sh node test/upstream/permissions/owners/main.ts [--seeds 1-10] [-- SERVER_FLAG...]
import { parseArgs } from 'node:util';
import { Tally } from '../../../faults/tally.ts';
import { parseSeeds } from '../seeds.ts';
import { checkOwners } from './check.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { seeds: { type: 'string', default: '1' } },
});
const tally = new Tally();
for await (const { title, violations } of checkOwners(parseSeeds(values.seeds), positionals))
  tally.verify(title, violations);
tally.end();
