/**
 * Fails each region and each class of Durable Object in turn, and checks what users see.
 * `main.ts [--seed N] [--only PATTERN] [--parallel N] [--isolate-clusters] [--verbose] [--released]`
 */
import { parseArgs } from 'node:util';
import { finish, result } from '../../runner/result.ts';
import { buildCommand } from '../../support/agents.ts';
import { RELEASE_0_2_0, releaseFolder } from '../../support/release.ts';
import { buildBundle } from '../rig/bundle.ts';
import { plan } from './plan.ts';
import { play, type Report } from './scenario.ts';

/** With `--released` the suite runs release 0.2.0, until each of these checks has failed. */
const KNOWN_FAULTS = ['rollout', 'creation', 'metrics', 'watches'];

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '0' },
    only: { type: 'string', default: '' },
    parallel: { type: 'string', default: '4' },
    'isolate-clusters': { type: 'boolean', default: false },
    verbose: { type: 'boolean', default: false },
    released: { type: 'boolean', default: false },
  },
});

buildCommand();
const bundle = await buildBundle(
  values.released ? releaseFolder(RELEASE_0_2_0) : undefined,
  values['isolate-clusters'],
);
const queue = plan(Number(values.seed)).filter(({ name }) => new RegExp(values.only).test(name));
const reports: Report[] = [];
const failures: string[] = [];
const unfound = () => KNOWN_FAULTS.filter((check) => !reports.some((report) => check in report.failures));

async function work(): Promise<void> {
  for (let outage = queue.shift(); outage && !(values.released && unfound().length === 0); outage = queue.shift()) {
    const { name } = outage;
    const report = await play(outage, bundle, values.verbose).catch((error) => void failures.push(`${name}: ${error}`));
    console.log(name, report ? JSON.stringify(report).replaceAll('"', '') : failures.at(-1));
    if (report === undefined) continue;
    reports.push(report);
    failures.push(...Object.keys(report.failures).map((check) => `${name}: ${check}`));
  }
}

await Promise.all(Array.from({ length: Number(values.parallel) }, work));
if (values.released) {
  const missed = unfound().map((check) => `no outage failed the check of ${check}`);
  finish(result({ passed: KNOWN_FAULTS.length - missed.length, failures: missed }));
} else {
  if (values.only === '' && !reports.some(({ unknownOutcomes }) => unknownOutcomes > 0))
    failures.push('no history had an unknown outcome');
  if (values.only === '' && !reports.some(({ rejectsStaleReads }) => rejectsStaleReads))
    failures.push('no history was rejected with its stale reads');
  finish(result({ passed: reports.filter((report) => Object.keys(report.failures).length === 0).length, failures }));
}
