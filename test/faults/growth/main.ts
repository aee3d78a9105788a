/**
 * The growth search finds requests whose cost outgrows their size. It grows one string, list, map or depth of a valid
 * request tenfold at a time, up to the request limit. The server is the in-memory deployment of the unit tests, in a
 * child process; Raft and workerd do not run.
 *
 * It reports a request that takes more than 1 s of CPU time or holds more than 48 MiB, and one where ten times the
 * input costs more than 35 times as much (and at least 150 ms or 24 MiB). CEL expressions are programs, so only the
 * first rule applies to them. A suspect is repeated and the lowest measurement counts. The CPU thresholds rise on a
 * slow machine.
 *
 * The family `controllers` stores a grown list or map beside related objects (scenes.ts), and runs all controllers for a
 * simulated minute. The limit of 1 s then applies to their longest stretch without yielding, and the ratio to their total.
 *
 * A case is named `PLACE | FILLER | ROUTE`. Places come from the type tables and valid objects from the transcripts, so
 * a new field or kind needs no change here, unless the run asks for an entry in seeds.ts. Alpha and beta versions are
 * left out. After fixing a report, add its case to regressions.ts.
 *
 * - `--short` runs a sample, which `--seed S` chooses. All cases take a few hours.
 * - `--family F`, `--filter TEXT` and `--case NAME` select cases; `--list` prints their names.
 * - `--part K/N` runs every Nth case, and `--from N` resumes a run.
 * - `--max-bytes N` and `--hasty` give a faster first look; `--verbose` prints every measurement.
 * - `--checkout DIR` tests the code of another checkout.
 */

import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { finish, result } from '../../runner/result.ts';
import { plan } from './plan.ts';
import type { Cost, Step } from './protocol.ts';
import { sample } from './random.ts';
import { REGRESSIONS } from './regressions.ts';
import { type Case, grow, MIB, sizeOf } from './search.ts';
import { OWN_CHECKOUT, Subject, WITH_CONTROLLERS } from './subject.ts';

/** Cases of each family in the short form. */
const SHORT: Record<string, number> = {
  objects: 16,
  strings: 200,
  http: 40,
  syntax: 6,
  cel: 20,
  settings: 40,
  controllers: 2,
};
/** In the short form, for cases with controllers. */
const SHORT_BYTES = 120_000;

const { values: flags } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    short: { type: 'boolean' },
    family: { type: 'string', multiple: true },
    filter: { type: 'string', default: '' },
    case: { type: 'string', multiple: true },
    checkout: { type: 'string' },
    'max-bytes': { type: 'string', default: 'Infinity' },
    hasty: { type: 'boolean' },
    from: { type: 'string', default: '1' },
    part: { type: 'string', default: '1/1' },
    list: { type: 'boolean' },
    verbose: { type: 'boolean' },
  },
});

const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;
const placeOf = ({ id }: Case): string => id.split(' | ')[0]!;

function printTrial(n: number, steps: readonly Step[], costs: readonly Cost[]): void {
  console.log(`  n=${n}, ${sizeOf(steps)} bytes`);
  for (const [i, { status, cpuMs, bytes, stallMs, error = '' }] of costs.entries()) {
    const stall = stallMs === undefined ? '' : ` (${stallMs.toFixed(0)} without yielding)`;
    const message = /"message": ?"(.*)/.exec(error)?.[1] ?? error;
    console.log(
      `    ${steps[i]!.name}: ${status}, ${cpuMs.toFixed(1)} ms${stall}, ${(bytes / MIB).toFixed(1)} MiB ${message}`,
    );
  }
}

function select(families: Record<string, Case[]>): Case[] {
  const filter = new RegExp(flags.filter);
  const [, part = 0, parts = 0] = flags.part.match(/^(\d+)\/(\d+)$/)?.map(Number) ?? [];
  if (part < 1 || part > parts) throw new Error(`--part must be K/N with K from 1 to N, not ${flags.part}`);
  const selected = Object.entries(families).flatMap(([family, all]) => {
    if (flags.family && !flags.family.includes(family)) return [];
    const cases = all.filter(({ id }) => filter.test(id) && (flags.case?.includes(id) ?? true));
    if (!flags.short) return cases;
    const sampled = sample(cases, SHORT[family]!, flags.seed, ({ id }) => id);
    return [...new Set([...sampled, ...cases.filter(({ id }) => REGRESSIONS.includes(id))])];
  });
  return selected.filter((_, i) => i % parts === part - 1);
}

async function main(): Promise<void> {
  const checkout = resolve(flags.checkout ?? OWN_CHECKOUT);
  using subject = await Subject.build(checkout);
  const settles = flags.family?.includes('controllers') ?? true;
  using controlled = settles ? await Subject.build(checkout, WITH_CONTROLLERS) : undefined;
  const { families, seeds, scenes } = await plan(
    await subject.facts(),
    checkout,
    flags.seed,
    await controlled?.selectedLabels(),
  );
  const cases = select(families);
  if (flags.list) return console.log(cases.map(({ id }) => id).join('\n'));
  const outcome = result();
  const fail = (name: string): void => {
    outcome.failed++;
    outcome.failures.push(name);
  };
  const known = new Set(Object.values(families).flatMap((all) => all.map(({ id }) => id)));
  if (flags.short && flags.seed === '1')
    for (const id of REGRESSIONS) if (!known.has(id)) fail(`regressions.ts names an unknown case: ${id}`);
  for (const step of seeds) {
    const [cost] = await subject.trial([step], 60_000);
    if (cost!.status >= 300) fail(`the seed of ${step.name} is refused: ${cost!.error}`);
  }
  for (const steps of scenes) {
    const last = (await controlled?.trial(steps, 60_000))?.at(-1);
    if (last !== undefined && last.status >= 300) fail(`an object of scenes.ts is rejected: ${last.error}`);
  }
  const options = {
    hasty: flags.hasty,
    maxBytes: Number(flags['max-bytes']),
    onTrial: flags.verbose ? printTrial : undefined,
  };
  const replay = `npm run test:growth -- --seed ${flags.seed}${flags.checkout ? ` --checkout ${quoted(checkout)}` : ''}`;
  const reported = new Set<string>();
  for (const [i, grown] of cases.entries()) {
    if (i + 1 < Number(flags.from)) continue;
    if (i % 100 === 0) console.log(`case ${i + 1} of ${cases.length}, ${process.uptime().toFixed(0)} s`);
    // The other fillers of a string mostly find the same fault again.
    if (grown.screened && reported.has(placeOf(grown))) continue;
    if (flags.verbose) console.log(grown.id);
    const maxBytes = Math.min(options.maxBytes, flags.short && grown.settles ? SHORT_BYTES : Infinity);
    const screened = grown.screened && !REGRESSIONS.includes(grown.id);
    const findings = await grow(
      grown.settles ? controlled! : subject,
      { ...grown, screened },
      { ...options, maxBytes },
    );
    if (findings.length === 0) {
      outcome.passed++;
      continue;
    }
    if (grown.screened) reported.add(placeOf(grown));
    const title = `${grown.id}: ${findings.map(({ resource, kind }) => `${resource} ${kind}`).join(', ')} in "${findings[0]!.step}"`;
    const lines = [title, ...findings.map(({ detail }) => detail), `${replay} --verbose --case ${quoted(grown.id)}`];
    console.log(lines.join('\n  '));
    fail(title);
  }
  finish(cases.length > 0 ? outcome : result({ failures: ['no case matches'] }));
}

await main();
