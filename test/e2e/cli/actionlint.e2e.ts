import { globSync } from 'node:fs';
import { expect, test } from 'vitest';
import { projectFolder } from '../../../src/local/project.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { launch } from './run.ts';
import { ACTIONLINT } from './suites.ts';
import { codeBlocks } from './workflows.ts';

test('actionlint accepts the documented workflows, and rejects a branch name in a script', async () => {
  const [local, hosted] = codeBlocks('yaml');
  const injected = hosted!.replace('"$BRANCH"', () => `"\${{ github.head_ref }}"`);
  const folder = temporaryFolder({ 'local.yaml': local!, 'hosted.yaml': hosted!, 'injected.yaml': injected });
  const lint = (...files: string[]): Promise<unknown> => launch([ACTIONLINT, ...files], folder).ended;
  expect(await lint('local.yaml', 'hosted.yaml')).toEqual({ code: 0, stdout: '', stderr: '' });
  expect(await lint('injected.yaml')).toMatchObject({ code: 1, stdout: expect.stringContaining('untrusted') });
});

test("actionlint accepts the project's own workflows", async () => {
  const files = globSync('.github/workflows/*.yml', { cwd: projectFolder });
  expect(files).toContain('.github/workflows/ci.yml');
  expect(await launch([ACTIONLINT, ...files], projectFolder).ended).toEqual({ code: 0, stdout: '', stderr: '' });
});
