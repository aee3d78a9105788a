// usage: main.ts check|test|ci|full [--list] [--resume] [--verbose] [--group NAME] [SUITE... | --changed [REF]]
//        main.ts conformance|e2e|console|node|bench-cp|format [ARGUMENT...]
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { copyBenchmark, nodeShort } from '../node/suites.ts';
import { PROGRAM_CACHE } from '../reference/release.ts';
import { Claims, changedFiles, touchedSuites } from './changes.ts';
import { checks, formatter } from './check.ts';
import { CHECKOUT } from './execute.ts';
import { codeVersion, History } from './history.ts';
import { finish } from './result.ts';
import { runSuites } from './run-suites.ts';
import { type Suite, select, type Task } from './suite.ts';
import { listSuites, slowestGroup } from './summary.ts';
import { withoutOldSuffixes } from './test-files.ts';
import {
  allSuites,
  ciTier,
  currentName,
  endToEnd,
  fullTier,
  type Groups,
  npmTest,
  quickTier,
  transcripts,
  webConsole,
} from './tiers.ts';

const tiers = new Map<string, () => Groups>([
  ['check', () => ({ checks: checks() })],
  ['test', () => ({ unit: quickTier() })],
  ['ci', () => ({ unit: [npmTest()], ...ciTier() })],
  ['full', () => ({ unit: quickTier(), ...ciTier(), ...fullTier() })],
]);

/** On an idle machine with two cores. That of `npm test` is seven full runs of the type checker. */
const BUDGET_SECONDS = new Map([
  ['test', 180],
  ['ci', 30 * 60],
]);

/** Commands that pass their arguments to one suite. */
const commands = new Map<string, (args: string[]) => Task>([
  ['conformance', (args) => transcripts('transcripts', 'The chosen transcripts', args)],
  ['e2e', (args) => endToEnd('e2e', 'The chosen end-to-end tests', withoutOldSuffixes(args))],
  ['console', (args) => webConsole('console', 'The chosen tests of the console', withoutOldSuffixes(args))],
  ['node', (args) => nodeShort(withoutOldSuffixes(args))],
  ['bench-cp', copyBenchmark],
  ['format', (args) => formatter(undefined, args)],
]);

/** The whole tier, or a group or the named suites of any tier. */
function choose(tier: Groups, group: string | undefined, names: readonly string[]): Suite[] {
  const own = Object.values(tier).flat();
  if (group === undefined && names.length === 0) return own;
  const groups: Groups = { unit: quickTier(), ...ciTier(), ...fullTier() };
  if (group === undefined) {
    const others = Object.values(groups).flat();
    return select([...own, ...others.filter((other) => !own.some(({ name }) => name === other.name))], names);
  }
  const chosen = new Map(Object.entries({ ...groups, ...tier })).get(group);
  if (chosen === undefined) throw new Error(`--group takes one of: ${Object.keys(groups).join(', ')}.`);
  return select(chosen, names);
}

/** Those of the suites that the changes since a commit touch. */
function changedSince(suites: readonly Suite[], refs: readonly string[]): Suite[] {
  if (refs.length > 1) throw new Error('--changed takes one commit or branch, and no names of suites.');
  const [ref = 'HEAD'] = refs;
  const files = changedFiles(CHECKOUT, ref);
  const touched = touchedSuites(suites, new Claims(allSuites()), files);
  for (const file of touched.unclaimed) console.error(`No suite claims ${file}, so all are selected.`);
  console.error(`Files changed since ${ref}: ${files.length}. Suites: ${touched.suites.length} of ${suites.length}.`);
  return touched.suites;
}

async function runTier(tier: Groups, args: string[], name: string): Promise<void> {
  const flag = { type: 'boolean' } as const;
  const options = { changed: flag, list: flag, resume: flag, verbose: flag, group: { type: 'string' } } as const;
  const { values, positionals } = parseArgs({ args, options, allowPositionals: true });
  const names = values.changed ? [] : positionals.map(currentName);
  const chosen = choose(tier, values.group, names);
  const suites = values.changed ? changedSince(chosen, positionals) : chosen;
  // Suites that pin no release test the one that this variable names, so its results are kept apart.
  const release = process.env.KUBERNETES_VERSION ? `-${process.env.KUBERNETES_VERSION}` : '';
  const history = new History(join(PROGRAM_CACHE, `results${release}.jsonl`), () => codeVersion(CHECKOUT));
  if (values.list) {
    const tierOf = new Map(allSuites().map(({ name, tier }) => [name, tier]));
    // `npm-test` is in no list, because it is the whole first tier.
    const listed = suites.map((suite) => ({ ...suite, tier: tierOf.get(suite.name) ?? 'test' }));
    const { rows, total } = listSuites(listed, history);
    console.log(rows.join('\n'));
    console.error(total);
    return;
  }
  if (values.resume && codeVersion(CHECKOUT) === undefined)
    throw new Error('--resume needs git, to tell which results are of this code.');
  const quiet = !values.verbose && names.length !== 1;
  const isWhole = values.group === undefined && names.length === 0 && !values.changed;
  const budgetSeconds = isWhole ? BUDGET_SECONDS.get(name) : undefined;
  const outcome = await runSuites(suites, {
    strict: name === 'ci',
    quiet,
    history,
    resume: values.resume,
    budgetSeconds,
  });
  if (isWhole && name === 'ci') console.log(slowestGroup(tier, history));
  finish(outcome);
}

const [name = '', ...args] = process.argv.slice(2);
try {
  const tier = tiers.get(name)?.();
  const suite = commands.get(name)?.(args);
  if (tier !== undefined) await runTier(tier, args, name);
  else if (suite === undefined)
    throw new Error(`Unknown command ${name}. Choose from: ${[...tiers.keys(), ...commands.keys()].join(', ')}.`);
  else if (args.includes('--list')) console.log(suite.name);
  else finish(await runSuites([suite], { strict: name === 'console' }));
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 2;
}
