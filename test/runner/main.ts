// usage: main.ts check|test|ci|full [--list] [SUITE...]
//        main.ts ci|full [--list] --group NAME
//        main.ts conformance|e2e|console|node|bench-cp|format [ARGUMENT...]
import { copyBenchmark, nodeShort } from '../node/suites.ts';
import { checks, formatter } from './check.ts';
import { finish } from './result.ts';
import { runSuites, type Suite, select } from './suite.ts';
import { ciTier, endToEnd, fullTier, type Groups, quickTier, transcripts, webConsole } from './tiers.ts';

const NPM_TEST: Suite = { name: 'npm-test', command: ['npm', 'test'] };

/** The suites of `tier` that the arguments name, or a group of any tier. */
function choose(tier: Groups, args: readonly string[]): Suite[] {
  if (args[0] !== '--group') return select(Object.values(tier).flat(), args);
  const groups = new Map(Object.entries({ ...fullTier(), ...tier }));
  const group = groups.get(args[1] ?? '');
  if (group === undefined) throw new Error(`--group takes one of: ${[...groups.keys()].join(', ')}.`);
  return select(group, args.slice(2));
}

const commands: Record<string, (args: string[]) => Suite[]> = {
  check: (names) => select(checks(), names),
  test: (names) => select(quickTier(), names),
  ci: (args) => choose({ unit: [NPM_TEST], ...ciTier() }, args),
  full: (args) => choose({ unit: quickTier(), ...ciTier(), ...fullTier() }, args),
  conformance: (args) => [transcripts('transcripts', args)],
  e2e: (args) => [endToEnd('e2e', args)],
  console: (args) => [webConsole(args)],
  node: (args) => [nodeShort(args)],
  'bench-cp': (args) => [copyBenchmark(args)],
  format: (args) => [formatter(undefined, args)],
};

const [name = '', ...args] = process.argv.slice(2);
try {
  const suites = commands[name]?.(args.filter((arg) => arg !== '--list'));
  if (suites === undefined)
    throw new Error(`Unknown command ${name}. Choose from: ${Object.keys(commands).join(', ')}.`);
  if (args.includes('--list')) console.log(suites.map((suite) => suite.name).join('\n'));
  else finish(await runSuites(suites, { strict: name === 'ci' || name === 'console' }));
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 2;
}
