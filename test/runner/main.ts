// usage: main.ts check|test|ci|full [--list] [SUITE...]
//        main.ts conformance|e2e|console|node|bench-cp|format [ARGUMENT...]
import { copyBenchmark, nodeShort } from '../node/suites.ts';
import { checks, formatter } from './check.ts';
import { finish } from './result.ts';
import { runSuites, type Suite, select } from './suite.ts';
import { ciTier, endToEnd, fullTier, quickTier, transcripts, webConsole } from './tiers.ts';

const commands: Record<string, (args: string[]) => Suite[]> = {
  check: (names) => select(checks(), names),
  test: (names) => select(quickTier(), names),
  ci: (names) => select([{ name: 'npm-test', command: ['npm', 'test'] }, ...ciTier()], names),
  full: (names) => select([...quickTier(), ...ciTier(), ...fullTier()], names),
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
