import { cpSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { checks, formatter } from '../../runner/check.ts';
import { CHECKOUT } from '../../runner/execute.ts';
import { runSuites } from '../../runner/run-suites.ts';
import { node, oneTest, select, type Task } from '../../runner/suite.ts';
import { temporaryFolder } from '../../support/temporary.ts';

const CONFIGURATION = [
  'biome.json',
  'tsconfig.json',
  'vitest.config.ts',
  'test/runner/projects.ts',
  'test/support/v8-flags.ts',
  '.dependency-cruiser.mjs',
  'knip.config.js',
  '.gitignore',
  'src/console/tsconfig.json',
];
const SOURCE = 'export const value = 1;\n';

/** A small checkout with the project's real configuration, and without `.git`. */
function checkout(files: Record<string, string>): string {
  const root = temporaryFolder({
    'package.json': `${JSON.stringify({ type: 'module', devDependencies: { vitest: '*' } }, null, 2)}\n`,
    'src/worker.ts': "import './util/freeze-prototypes.ts';\n",
    'src/util/freeze-prototypes.ts': '',
    'test/runner/setup/kubectl.ts': '',
    'test/support/setup/each-file.ts': '',
    'test/support/setup/shared-process.ts': '',
    'test/runner/setup/require-namespace.ts': '',
    'src/console/main.tsx': SOURCE,
    'durable-objects/main.ts': SOURCE,
    ...files,
  });
  for (const file of CONFIGURATION) cpSync(join(CHECKOUT, file), join(root, file));
  symlinkSync(join(CHECKOUT, 'node_modules'), join(root, 'node_modules'));
  return root;
}

async function run(suites: Task[]): Promise<{ passed: number; failed: number; output: string }> {
  let output = '';
  const { passed, failed } = await runSuites(suites, { print: (text) => (output += text) });
  return { passed, failed, output };
}

describe('data folders of the first release', () => {
  const KEY = '[{"privateJwk":{"d":"PRIVATE-KEY"}}]';
  const FOLDERS = ['.gunwale', 'state', 'src/state [1] (a+b)', 'durable-objects/state', 'test/state/dev'];
  const data = Object.fromEntries(
    FOLDERS.flatMap((folder) => [
      [`${folder}/cluster.json`, '{"format":1}'],
      [`${folder}/pki/service-account.json`, KEY],
      [`${folder}/run/worker.js`, 'no JavaScript: PRIVATE-KEY'],
    ]),
  );

  test('are read by no check', async () => {
    const cwd = checkout({ ...data, 'test/unit/a.test.ts': SOURCE });
    const listings = [
      node('node_modules/typescript/bin/tsc', '--listFilesOnly'),
      node('node_modules/vitest/vitest.mjs', 'list', '--filesOnly'),
    ].map((command) => ({ name: 'inputs', command, cwd, parse: oneTest }));
    const { passed, output } = await run([...checks(cwd), ...listings]);
    expect(passed, output).toBe(10);
    expect(output).not.toMatch(/PRIVATE-KEY|service-account\.json|run\/worker\.js/);
  });

  test('are not formatted, while the source beside them is checked and formatted', async () => {
    const files = { ...data, 'src/util/b.ts': 'export const value=1' };
    expect((await run(select(checks(checkout(files)), ['lint']))).failed).toBe(1);
    const root = checkout(files);
    await run([formatter(root)]);
    expect(readFileSync(join(root, 'src/util/b.ts'), 'utf8')).toBe(SOURCE);
    for (const [path, text] of Object.entries(data)) expect(readFileSync(join(root, path), 'utf8')).toBe(text);
  });
});

test.each<[string, Record<string, string>]>([
  ['cycle', { 'src/util/a.ts': "import './b.ts';", 'src/util/b.ts': "import './a.ts';" }],
  [
    'upward-from-util',
    {
      'src/util/a.ts': "import type { B } from '../machinery/api/b.ts';",
      'src/machinery/api/b.ts': 'export type B = string;',
    },
  ],
  ['cycle', { 'src/console/a.tsx': "import './b.tsx';\n<p />;", 'src/console/b.tsx': "import './a.tsx';\n<p />;" }],
  [
    'upward-from-keyspace/routing',
    { 'src/keyspace/routing/a.ts': "import '../layers/b.ts';", 'src/keyspace/layers/b.ts': SOURCE },
  ],
  [
    'upward-from-replica/sql',
    { 'durable-objects/replica/sql/a.ts': "import '../driver/b.ts';", 'durable-objects/replica/driver/b.ts': SOURCE },
  ],
  [
    'upward-from-controllers/runtime',
    { 'src/controllers/runtime/a.ts': "import '../b.ts';", 'src/controllers/b.ts': SOURCE },
  ],
  ['folder-without-layer', { 'durable-objects/replica/a.ts': "import 'node:buffer';" }],
  ['folder-without-layer', { 'src/apiserver/new/a.ts': "import 'node:buffer';" }],
  ['worker-imports-node', { 'src/apiserver/registry/a.ts': "import 'node:child_process';" }],
  ['worker-imports-node', { 'durable-objects/raft/a.ts': "import 'node:fs/promises';" }],
  ['worker-imports-node', { 'src/deployment/a.ts': "import 'ws';" }],
  ['worker-imports-node', { 'src/local/worker/a.ts': "import '../b.ts';", 'src/local/b.ts': SOURCE }],
  ['node-imports-worker', { 'src/cli/a.ts': "import '../deployment/b.ts';", 'src/deployment/b.ts': SOURCE }],
  ['node-imports-worker', { 'src/egress/a.ts': "import 'cloudflare:workers';" }],
  ['shared-imports-worker', { 'src/protocol/a.ts': "import 'cloudflare:workers';" }],
  ['server-imports-browser', { 'src/cli/a.ts': "import 'preact';" }],
  ['browser-imports-server', { 'src/console/a.tsx': "import '../local/b.ts';\n<p />;", 'src/local/b.ts': SOURCE }],
  ['browser-imports-node', { 'src/console/a.tsx': "import 'node:crypto';\n<p />;" }],
])('the layer check fails with %s (%#)', async (rule, files) => {
  const { failed, output } = await run(select(checks(checkout(files)), ['layers']));
  expect(failed).toBe(1);
  expect(output).toContain(`${rule}:`);
});

test.each<[string, string, Record<string, string>]>([
  ['unused', 'src/util/a.ts', { 'src/util/a.ts': SOURCE }],
  ['unused', 'value', { 'src/worker.ts': "import './util/a.ts';", 'src/util/a.ts': SOURCE }],
  [
    'used-only-by-tests',
    'src/util/a.ts',
    {
      'src/util/a.ts': SOURCE,
      'test/unit/a.test.ts': "import { value } from '../../src/util/a.ts';\nconsole.log(value);",
    },
  ],
  ['promises', 'noFloatingPromises', { 'src/util/a.ts': 'async function work(): Promise<void> {}\nwork();\n' }],
  ['lint', 'noUnusedVariables', { 'src/util/a.ts': 'function value() {}\nexport const other = 1;\n' }],
])('the check %s names %s', async (check, name, files) => {
  const { failed, output } = await run(select(checks(checkout(files)), [check]));
  expect(failed).toBe(1);
  expect(output).toContain(name);
});

test('vitest without a project runs only the unit tests, which need no network namespace', async () => {
  const cwd = checkout({ 'test/unit/a.test.ts': SOURCE, 'test/e2e/b.test.ts': SOURCE });
  const command = node('node_modules/vitest/vitest.mjs', 'list', '--filesOnly');
  const { output } = await run([{ name: 'files', command, cwd, parse: oneTest }]);
  expect(output.match(/test\/\S+/g)).toEqual(['test/unit/a.test.ts']);
});

test('the regex check names patterns that backtrack, and dynamic ones without a reason', async () => {
  const files = {
    'src/util/a.ts': "const END = ' +$';\nexport const a = new RegExp(END);",
    'src/util/b.ts': '// regex-dynamic: the caller escapes it.\nexport const b = (text: string) => new RegExp(text);',
    'durable-objects/raft/a.ts': 'export const a = (text: string) => new RegExp(text);',
  };
  const { failed, output } = await run(select(checks(checkout(files)), ['regex']));
  expect(failed).toBe(1);
  expect(output).toContain('src/util/a.ts:2: / +$/: 2nd degree polynomial');
  expect(output).toContain('durable-objects/raft/a.ts:1: built at run time');
  expect(output).toContain('Checked 3 regular expressions, 2 rejected.');
});
