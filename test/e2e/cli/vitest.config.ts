import { join } from 'node:path';
import { defineConfig } from 'vitest/config';
import { nodeModules } from '../../../src/local/project.ts';
import { kubectlEnvironment } from '../../runner/kubectl.ts';

// Slow tests of the command: `npm run test:full -- wrangler-dev package previews actionlint`.
export default defineConfig({
  test: {
    include: ['test/e2e/cli/*.e2e.ts'],
    env: kubectlEnvironment(nodeModules, join(nodeModules, '.cache/gunwale')),
    fileParallelism: false,
    testTimeout: 600_000,
    hookTimeout: 180_000,
  },
});
