/**
 * Runs Kubernetes' integration tests against Gunwale. README.md describes the options.
 * usage: sh test/runner/network.sh node main.ts [OPTION…] [PACKAGE[,PACKAGE…][:TEST[/CASE…]]…]
 */
import { execFileSync } from 'node:child_process';
import { networkInterfaces } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { finish, type Result, requireTests, result, sum } from '../../runner/result.ts';
import { node } from '../../runner/suite.ts';
import { attempt } from './attempt.ts';
import { builtTests, WORK } from './program.ts';
import { type Outcome, resumable } from './results.ts';
import { type Selected, selectExcluded, selectTests } from './selection.ts';
import { stopAll } from './servers/child.ts';

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    reference: { type: 'boolean', default: false },
    'own-process': { type: 'boolean', default: false },
    'no-retry': { type: 'boolean', default: false },
    excluded: { type: 'boolean', default: false },
    resume: { type: 'boolean', default: false },
    jobs: { type: 'string', default: '4' },
    timeout: { type: 'string', default: '600' },
    logs: { type: 'string' },
  },
});
const { reference, excluded } = options;
const [jobs, timeoutSeconds] = [Number(options.jobs), Number(options.timeout)];
const logs = resolve(
  options.logs ?? join(WORK, `${reference ? 'reference' : 'gunwale'}${excluded ? '-excluded' : ''}`),
);

if (![jobs, timeoutSeconds].every((value) => Number.isInteger(value) && value > 0))
  throw new Error('--jobs and --timeout must be positive integers.');
if (!('test0' in networkInterfaces()))
  throw new Error('The server dials the addresses that tests name, so run this through test/runner/network.sh.');

async function run(test: Selected, stem: string): Promise<Outcome> {
  const ownProcess = options['own-process'] || test.settings.ownProcess === true;
  const common = { ...test.settings, reference, timeoutSeconds };
  const first = await attempt(test, { ...common, ownProcess, stem });
  if (excluded) {
    if (first.failure?.includes('timed out after'))
      return { ...first, failure: 'ran out of time, which shows nothing' };
    const isRunnable = first.failure === undefined || (test.cases.length > 0 && first.passedCases > 0);
    return isRunnable ? { ...first, failure: 'is excluded, but passes' } : { passedCases: 0, remark: first.failure };
  }
  if (first.failure === undefined || options['no-retry']) return first;
  const second = await attempt(test, { ...common, ownProcess: true, stem: `${stem}.retry` });
  return second.failure === undefined ? { ...second, retriedAfter: first.failure } : first;
}

async function report(test: Selected): Promise<Result> {
  const path = [test.name, ...test.cases];
  const stem = join(logs, test.packageName, path.map(encodeURIComponent).join('.').slice(0, 200));
  const record = await resumable(`${stem}.json`, options.resume, () => run(test, stem));
  const { failure, retriedAfter, remark, passedCases, seconds, isStale } = record;
  const name = `${test.packageName}:${path.join('/')}`;
  const detail = (failure ?? retriedAfter ?? remark ?? '').slice(0, 240);
  const word = failure ? 'FAIL' : retriedAfter ? 'RETRIED' : 'ok';
  console.log(`${word} ${name} (${passedCases} cases passed, ${seconds} s) ${detail}`.trimEnd());
  return result({
    ...(failure ? { failures: [name] } : { passed: 1 }),
    retried: retriedAfter ? [name] : [],
    notes: isStale ? ['some resumed results are from other commits'] : [],
  });
}

const index = builtTests();
const tests = excluded ? selectExcluded(index, positionals, reference) : selectTests(index, positionals);
// Any command brings the bundle up to date.
const [program, ...args] = node('src/cli/gunwale.mjs', '--help');
if (!reference) execFileSync(program, args, { stdio: ['ignore', 'ignore', 'inherit'] });

// Exiting ends the servers.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(130));

const results: Result[] = [];
async function work(queue: Selected[]): Promise<void> {
  for (let test = queue.shift(); test !== undefined; test = queue.shift()) results.push(await report(test));
}
const { together = [], alone = [] } = Object.groupBy(tests, ({ settings }) => (settings.alone ? 'alone' : 'together'));
try {
  await Promise.all(Array.from({ length: jobs }, () => work(together)));
  await work(alone);
} finally {
  await stopAll();
}
console.log(`logs: ${logs}`);
const total = sum(results);
finish(requireTests({ ...total, notes: [...new Set(total.notes)] }));
