import { defineConfig } from 'vitest/config';

// Run by `npm run test:node`, which fetches the programs and provides the network namespace.
export default defineConfig({
  test: { include: ['test/node/*.node.ts'], fileParallelism: false, testTimeout: 300_000, hookTimeout: 600_000 },
});
