/** Needs the npm registry or a warm cache. */

import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryFolder } from '../../support/temporary.ts';
import { copyCheckout, PATH } from './checkout.ts';
import { exercise, npm } from './installation.ts';
import { launch, outputOf } from './run.ts';

test('installed into a project from a git URL, it starts and bundles', async () => {
  const checkout = join(temporaryFolder(), 'checkout');
  copyCheckout(checkout);
  const project = temporaryFolder({ 'package.json': '{}' });
  await npm(project, 'install', `git+file://${checkout}`);
  await exercise(project, 'node_modules/.bin/gunwale');
  const script = `import { startCluster } from 'gunwale/testing'; console.log((await startCluster()).url);`;
  expect(await outputOf(launch(['node', '--input-type=module', '-e', script], project, { PATH }))).toMatch(/^https:/);
});
