import { join } from 'node:path';
import { defineConfig } from 'vitest/config';
import { nodeModules } from '../../src/local/project.ts';
import { kubectlEnvironment } from '../runner/kubectl.ts';

// Run by `npm run test:console`, in a network namespace.
export default defineConfig({
  test: {
    include: ['test/console/*.browser.ts'],
    env: kubectlEnvironment(nodeModules, join(nodeModules, '.cache/gunwale')),
    fileParallelism: false,
    testTimeout: 240_000,
    hookTimeout: 180_000,
    expect: { poll: { timeout: 60_000, interval: 100 } },
  },
});
