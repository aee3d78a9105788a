import { spawnSync } from 'node:child_process';
import { chmodSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { expect, test } from 'vitest';
import { projectFile } from '../../../src/local/project.ts';
import { launch, type Running } from '../../e2e/cli/run.ts';
import { temporaryFolder } from '../../support/temporary.ts';

/** Counts its calls, and finishes once the file `go` exists. */
const NPM = `#!/bin/sh
echo ci >>calls
until [ -e go ]; do sleep 0.05; done
mkdir node_modules && echo '{}' >node_modules/.package-lock.json`;

test('of two first commands only one runs npm ci, also after an installer was killed', async () => {
  const root = temporaryFolder({ 'package-lock.json': '{}', 'bin/npm': NPM, 'build/other': '' });
  chmodSync(join(root, 'bin/npm'), 0o755);
  writeFileSync(join(root, 'build/install.pid'), String(spawnSync('true').pid));
  const script = 'await (await import(process.argv[1])).install(process.cwd(), console.log)';
  const install = (): Running =>
    launch([process.execPath, '--input-type=module', '-e', script, projectFile('src/local/build/install.mjs')], root, {
      PATH: join(root, 'bin') + delimiter + process.env.PATH,
    });
  const first = install();
  await first.printed('Installing');
  const second = install();
  await second.printed(`Waiting for process ${first.child.pid}`).finally(() => spawnSync('touch', [join(root, 'go')]));
  expect([(await first.ended).code, (await second.ended).code]).toEqual([0, 0]);
  expect(readFileSync(join(root, 'calls'), 'utf8')).toBe('ci\n');
  expect(readdirSync(join(root, 'build'))).toEqual(['other']);
});
