// Checks that every watch and list gets exactly what the acknowledged writes imply, under faults. See README.md.
// usage: main.ts [--target local|edge] [--seed N] [--seeds N] [--writes N] [--mutations] [--verbose]
// --seeds: how many seeds to run from --seed on, each on a new server. --writes: per object and round.
// --mutations: runs each faulty server of mutations/guards/watch-checker.ts instead, and fails unless it finds the fault.
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { applyEdits } from '../edits/edit.ts';
import { copiedCheckout } from '../edits/index.ts';
import { guards } from '../mutations/guards/watch-checker.ts';
import { Tally } from '../tally.ts';
import { checkWatches, type Report } from './scenario.ts';
import { edgeTarget, localTarget } from './servers.ts';

const { values } = parseArgs({
  options: {
    target: { type: 'string', default: 'local' },
    seed: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '1' },
    writes: { type: 'string', default: '3' },
    mutations: { type: 'boolean', default: false },
    verbose: { type: 'boolean', default: false },
  },
});
const start = new Map([
  ['local', localTarget],
  ['edge', edgeTarget],
]).get(values.target);
if (start === undefined) throw new Error(`--target must be local or edge, not ${values.target}.`);
const [first, seeds, writes] = [whole('seed'), whole('seeds'), whole('writes')];
const tally = new Tally();

if (values.mutations) {
  for (const mutation of guards) {
    const copy = copiedCheckout();
    try {
      for (const [file, text] of applyEdits(copy, [mutation])) writeFileSync(join(copy, file), text);
      const [violation] = (await run(first, copy)).violations;
      tally.verify(`${mutation.guard}: ${violation}`, violation === undefined ? ['the fault was not found'] : []);
    } finally {
      rmSync(copy, { recursive: true, force: true });
    }
  }
} else {
  for (let seed = first; seed < first + seeds; seed++) {
    const { violations, shortfalls, counts } = await run(seed);
    const shown = [...counts].filter(([what]) => values.verbose || !/:|^rounds/.test(what));
    console.log(shown.map(([what, count]) => `${count} ${what}`).join(values.verbose ? '\n' : ', '));
    tally.verify(`seed ${seed}: every response agrees with the acknowledged writes`, violations);
    if (violations.length === 0) tally.verify(`seed ${seed}: enough of each kind was checked`, shortfalls);
  }
}
tally.end();

function whole(flag: 'seed' | 'seeds' | 'writes'): number {
  if (!/^[1-9]\d*$/.test(values[flag])) throw new Error(`--${flag} must be a positive integer, not ${values[flag]}.`);
  return Number(values[flag]);
}

async function run(seed: number, project?: string): Promise<Report> {
  const target = await start!(project);
  try {
    return await checkWatches(target, seed, { writes, lists: 12, roundMs: 300 * writes, largeBytes: 250_000 });
  } finally {
    await target.stop();
  }
}
