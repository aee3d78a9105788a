// Disables each guard of mutations/guards/ in a copy of the tree, and fails unless the test that it names then fails.
// The same tests must pass without a mutation.
// usage: guard-mutations.ts [AREA...] [--only TEXT] [--jobs N] [--alone]
// --only: takes the guards whose description, source file or test contains the text.
// --alone: gives every mutation a process of its own. Otherwise only those get one that a shared process cannot prove.
import { rmSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { CHECKOUT } from '../runner/execute.ts';
import { applyEdits } from './edits/edit.ts';
import { copiedCheckout } from './edits/index.ts';
import { readGuards } from './mutations/guards.ts';
import { tryAlone, tryTogether } from './mutations/trials.ts';
import { Tally } from './tally.ts';

const BATCH = 50;

const { values, positionals } = parseArgs({
  options: {
    alone: { type: 'boolean' },
    only: { type: 'string', default: '' },
    jobs: { type: 'string', default: `${availableParallelism()}` },
  },
  allowPositionals: true,
});
if (!/^[1-9]\d*$/.test(values.jobs)) throw new Error(`--jobs must be a positive integer, not ${values.jobs}.`);
const all = await readGuards(CHECKOUT);
const unknown = positionals.find((area) => !all.some((guard) => guard.area === area));
if (unknown !== undefined) throw new Error(`There is no area ${unknown} in test/faults/mutations/guards.`);
const chosen = all
  .filter(({ area }) => positionals.length === 0 || positionals.includes(area))
  .filter(({ guard, file, test }) => [guard, file, test].some((text) => text.includes(values.only)));
if (chosen.length === 0) throw new Error(`No guard matches ${values.only}.`);

for (const guard of chosen) applyEdits(CHECKOUT, [guard]);

const tally = new Tally();
const queue = [...chosen];
await Promise.all(Array.from({ length: Math.min(Number(values.jobs), Math.ceil(chosen.length / BATCH)) }, work));
tally.end();

async function work(): Promise<void> {
  const copy = copiedCheckout(['test', 'docs', 'vitest.config.ts']);
  try {
    while (queue.length > 0) {
      const batch = queue.splice(0, BATCH);
      const proven = values.alone ? [] : await tryTogether(copy, batch);
      for (const guard of batch) {
        const title = `${guard.area}: ${guard.guard}`;
        if (proven.includes(guard)) tally.verify(title, []);
        else tally.verify(`${title} (alone)`, await tryAlone(copy, guard));
      }
    }
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}
