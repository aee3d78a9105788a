import { join, relative } from 'node:path';
import { markDataFolder } from '../../src/local/files/files.ts';
import { findDataFolders } from '../support/data-folders.ts';
import { CHECKOUT } from './execute.ts';
import { result } from './result.ts';
import { node, oneTest, type Suite, type Task } from './suite.ts';

const BIOME = 'node_modules/@biomejs/biome/bin/biome';
const KNIP = 'node_modules/knip/bin/knip.js';

/**
 * Data folders hold private keys, which Biome would print in a diff. It skips folders with the `.gitignore` marker, so
 * this adds the marker where an older version left it out. Returns the folders, relative to `root`.
 */
function hideDataFolders(root: string): string[] {
  const folders = findDataFolders(root);
  for (const folder of folders) markDataFolder(folder);
  return folders.map((folder) => relative(root, folder));
}

/**
 * A rule that needs types makes every run of Biome scan the whole project, even with `--skip`, so biome.json has none.
 * What only `--only` enables is reported as a notice, which leaves the exit code at 0.
 */
const promises: Omit<Suite, 'covers'> = {
  name: 'promises',
  description: 'No promise is left floating',
  command: node(BIOME, 'lint', '--only=nursery/noFloatingPromises', '--reporter=github', '.'),
  parse: (stdout) => (stdout.includes('noFloatingPromises') ? result({ failed: 1 }) : result({ passed: 1 })),
};

/** The static checks. tsc and vitest read only TypeScript files, of which a data folder has none. */
export function checks(root: string = CHECKOUT): Suite[] {
  const patterns = hideDataFolders(root).map((folder) => `^${RegExp.escape(folder)}/`);
  const exclude = patterns.length > 0 ? ['--exclude', patterns.join('|')] : [];
  const incremental = ['--incremental', '--tsBuildInfoFile', join(root, '.wrangler/types.tsbuildinfo')];
  return [
    {
      name: 'lint',
      description: 'The code is formatted, and breaks no lint rule',
      command: node(BIOME, 'check', '--error-on-warnings', '.'),
    },
    promises,
    {
      name: 'types',
      description: 'The server, the commands and the tests pass the type checker',
      command: node('node_modules/typescript/bin/tsc', '-p', '.', ...incremental),
    },
    {
      name: 'types-console',
      description: 'The console passes the type checker',
      command: node('node_modules/typescript/bin/tsc', '-p', 'src/console'),
    },
    {
      name: 'layers',
      description: 'Imports go down the layers, and stay within their runtime',
      command: node('node_modules/.bin/depcruise', ...exclude, 'src', 'durable-objects'),
    },
    { name: 'unused', description: 'No file, export or dependency is unused', command: node(KNIP) },
    { name: 'used-only-by-tests', description: 'No source is used only by tests', command: node(KNIP, '--production') },
    { name: 'regex', description: 'No regular expression backtracks', command: node('test/runner/regex/main.ts') },
  ].map((suite) => ({ parse: oneTest, covers: 'always', ...suite, cwd: root }));
}

/** `npm run format`. */
export function formatter(root: string = CHECKOUT, args: readonly string[] = []): Task {
  hideDataFolders(root);
  return { name: 'format', command: node(BIOME, 'format', '--write', '.', ...args), cwd: root, parse: oneTest };
}
