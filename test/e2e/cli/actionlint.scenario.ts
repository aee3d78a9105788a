import { cpSync, globSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { projectFile, projectFolder } from '../../../src/local/project.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { launch } from './run.ts';
import { ACTIONLINT } from './suites.ts';
import { ACTION, workflowTexts } from './workflows.ts';

test('actionlint accepts the documented workflows, and rejects a branch name in a script', async () => {
  const [local, hosted] = workflowTexts();
  const injected = hosted!.replace('"$BRANCH"', () => `"\${{ github.head_ref }}"`);
  const folder = temporaryFolder({ 'local.yaml': local!, 'hosted.yaml': hosted!, 'injected.yaml': injected });
  const lint = (...files: string[]): Promise<unknown> => launch([ACTIONLINT, ...files], folder).ended;
  expect(await lint('local.yaml', 'hosted.yaml')).toEqual({ code: 0, stdout: '', stderr: '' });
  expect(await lint('injected.yaml')).toMatchObject({ code: 1, stdout: expect.stringContaining('untrusted') });
});

test('actionlint accepts action.yml, and checks the documented inputs against it', async () => {
  // It reads the metadata of local actions only.
  const [local, hosted] = workflowTexts().map((text) => text.replace(ACTION, './gunwale'));
  const folder = temporaryFolder({
    '.git/HEAD': '',
    '.github/workflows/local.yaml': local!,
    '.github/workflows/hosted.yaml': hosted!,
    '.github/workflows/typo.yaml': hosted!.replace('from:', 'form:'),
  });
  for (const path of ['action.yml', 'src/action'])
    cpSync(projectFile(path), join(folder, 'gunwale', path), { recursive: true });
  const lint = (...names: string[]): Promise<unknown> =>
    launch([ACTIONLINT, ...names.map((name) => `.github/workflows/${name}.yaml`)], folder).ended;
  expect(await lint('local', 'hosted')).toEqual({ code: 0, stdout: '', stderr: '' });
  expect(await lint('typo')).toMatchObject({ code: 1, stdout: expect.stringContaining('input "form" is not defined') });
});

test("actionlint accepts the project's own workflows", async () => {
  const files = globSync('.github/workflows/*.yml', { cwd: projectFolder });
  expect(files).toContain('.github/workflows/ci.yml');
  expect(await launch([ACTIONLINT, ...files], projectFolder).ended).toEqual({ code: 0, stdout: '', stderr: '' });
});
