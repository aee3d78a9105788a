/** Applies seeded changes and trouble to Gunwale and to the reference, and compares them. See test/README.md#faults. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Tally } from '../../faults/tally.ts';
import { compareUnderTrouble } from './batch.ts';
import { Clusters } from './clusters.ts';
import { startCronJob } from './cron.ts';
import { compareAndHandOver } from './handover.ts';

const { values } = parseArgs({
  allowNegative: true,
  options: {
    seed: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '8' },
    only: { type: 'string' },
    steps: { type: 'string', default: '10' },
    calm: { type: 'string', default: '8' },
    replays: { type: 'string', default: '2' },
    disruptions: { type: 'boolean', default: true },
    root: { type: 'string' },
  },
});

function wholeNumber(flag: string, text: string, least: number): number {
  if (/^\d+$/.test(text) && Number(text) >= least) return Number(text);
  console.error(`--${flag} takes whole numbers from ${least}.`);
  process.exit(2);
}

const firstSeed = wholeNumber('seed', values.seed, 1);
const seeds =
  values.only?.split(',').map((seed) => wholeNumber('only', seed, 1)) ??
  Array.from({ length: wholeNumber('seeds', values.seeds, 1) }, (_, i) => firstSeed + i);
const steps = wholeNumber('steps', values.steps, 1);
const calm = wholeNumber('calm', values.calm, 0);
const options = { steps, disruptions: values.disruptions, replays: wholeNumber('replays', values.replays, 0) };

const tally = new Tally();
const folder = mkdtempSync(join(tmpdir(), 'gunwale-workloads-'));
const clusters = new Clusters(folder, values.root);

async function compare(): Promise<void> {
  await clusters.start();
  const cronFaults = await startCronJob(clusters);
  await compareUnderTrouble(clusters, seeds, options, tally);
  tally.verify('a CronJob runs once a minute', cronFaults());
  for (const { name, nodes } of clusters.sides) tally.verify(`${name}: only silent nodes are marked`, nodes.faults);
  if (calm > 0) await compareAndHandOver(clusters, seeds.slice(0, calm), steps, tally);
}

await compare().catch((error: Error) => tally.verify('the run itself', [String(error.stack)]));
await clusters.stop();
if (tally.failures === 0) rmSync(folder, { recursive: true });
else console.log(`the data and logs are kept in ${folder}`);
tally.end();
