/**
 * docs/testing.md, of today and of the last three releases, in a project that has installed the packed package and the test runners.
 * Needs the npm registry.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import manifest from '../../../package.json' with { type: 'json' };
import { isolated } from '../../runner/requirements.ts';
import { codeBlocksOf, readPage } from '../../support/markdown.ts';
import { RELEASE_0_2_0, RELEASE_0_3_0, RELEASE_0_4_0, releaseFolder } from '../../support/release.ts';
import { copyCheckout, PATH } from './checkout.ts';
import { npm } from './installation.ts';
import { launch, outputOf } from './run.ts';

const folder = mkdtempSync(join(tmpdir(), 'gunwale-'));
const project = join(folder, 'project');
/** With what each command of the page must print. */
const MANUALS = [
  { name: "today's manual", root: undefined, summaries: [/Tests +2 passed/, /Tests: +1 passed/, /Tests +1 passed/] },
  {
    name: 'the manual of 0.4.0',
    root: releaseFolder(RELEASE_0_4_0),
    summaries: [/Tests +2 passed/, /Tests: +1 passed/, /Tests +1 passed/],
  },
  {
    name: 'the manual of 0.3.0',
    root: releaseFolder(RELEASE_0_3_0),
    summaries: [/Tests +2 passed/, /Tests: +1 passed/, /Tests +1 passed/],
  },
  {
    name: 'the manual of 0.2.0',
    root: releaseFolder(RELEASE_0_2_0),
    summaries: [/Tests +2 passed/, /Tests: +1 passed/],
  },
];

const ATTACHED_JEST_TEST = `const { execFileSync } = require('node:child_process');
  const { attachCluster } = require('gunwale/testing');
  test('the namespace is there', async () => {
    const { kubeconfig } = await (await attachCluster(process.env.PREPARED_CLUSTER)).clone();
    expect(String(execFileSync('kubectl', ['--kubeconfig', kubeconfig, 'get', 'namespaces']))).toContain('shop');
  }, 60_000);`;

const FILES = {
  'package.json': '{}',
  'node.mjs': `import assert from 'node:assert';
    import { test } from 'node:test';
    import { CoreV1Api, KubeConfig } from '@kubernetes/client-node';
    import { startCluster } from 'gunwale/testing';
    test('a clone has the nodes', async (t) => {
      const cluster = await startCluster({ simulatedNodes: 2 });
      t.after(cluster.stop);
      const config = new KubeConfig();
      config.loadFromFile((await cluster.clone()).kubeconfig);
      assert.equal((await config.makeApiClient(CoreV1Api).listNode()).items.length, 2);
    });`,
  'types.ts': `import { type Cluster, startCluster } from 'gunwale/testing';
    export async function use(): Promise<string> {
      await using cluster: Cluster = await startCluster({ simulatedNodes: 1, featureGates: ['A=true'] });
      // @ts-expect-error
      await startCluster({ simulatedNode: 1 });
      return (await cluster.clone()).kubeconfig;
    }`,
};

beforeAll(async () => {
  const checkout = join(folder, 'checkout');
  copyCheckout(checkout);
  await npm(checkout, 'pack');
  mkdirSync(project);
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(project, name), text);
  // Both runners support Node.js 20.
  const tools = ['jest@30', 'vitest@4', `typescript@${manifest.devDependencies.typescript}`];
  await npm(project, 'install', join(checkout, `gunwale-${manifest.version}.tgz`), ...tools);
}, 600_000);

afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** Returns the output of a command that must succeed. */
async function run(command: string, path: string): Promise<string> {
  const env = { PATH: path, KUBECONFIG: join(project, 'no-kubeconfig'), NO_COLOR: '1' };
  return outputOf(launch([...isolated(['sh', '-c', `${command} 2>&1`])], project, env));
}

// Version 2 of the client does not load in Node.js 20.
describe.each([
  ["the machine's Node.js", [], '1'],
  ["the runner's Node.js", [dirname(process.execPath)], '2'],
])('in %s', (_, first, clientVersion) => {
  beforeAll(async () => void (await npm(project, 'install', `@kubernetes/client-node@${clientVersion}`)));
  const path = [...first, dirname(process.env.KUBECTL!), PATH].join(delimiter);

  describe.each(MANUALS)('$name', ({ root, summaries }) => {
    const blocks = codeBlocksOf(readPage('docs/testing.md', root));
    const commands = blocks.filter(({ language }) => language === 'sh').map(({ text }) => text.trim());
    const files = blocks
      .filter(({ language }) => language !== 'sh')
      .map(({ text }) => ({ file: join(project, /^\/\/ (\S+)/.exec(text)![1]!), text }));
    beforeAll(() => {
      for (const { file, text } of files) writeFileSync(file, text);
    });
    afterAll(() => {
      for (const { file } of files) rmSync(file);
    });
    test.each(summaries.map((summary, index) => [commands[index], summary] as const))(
      '%s',
      async (command, summary) => {
        expect(await run(command!, path)).toMatch(summary);
      },
    );

    if (root === undefined)
      test("its setup file works as Jest's globalSetup", async () => {
        const file = join(project, 'attached.test.js');
        writeFileSync(file, ATTACHED_JEST_TEST);
        onTestFinished(() => rmSync(file));
        const output = await run('npx jest --globalSetup ./setup.mjs attached.test.js', path);
        expect(output).toMatch(/Tests: +1 passed/);
        expect(output).not.toContain('cannot be reached');
      });
  });

  test('node --test', async () => {
    expect(await run('node --test node.mjs', path)).toMatch(/pass 1/);
  });
});

test.each(['nodenext', 'preserve'])(
  'the types pass a strict check without any others, with module %s',
  async (module) => {
    const flags = `--strict --noEmit --skipLibCheck false --types '' --target es2022 --module ${module}`;
    expect(await run(`npx tsc ${flags} types.ts`, PATH)).toBe('');
  },
);
