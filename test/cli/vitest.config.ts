import { defineConfig } from 'vitest/config';

// Slow tests on a copy of the checkout: `npm run test:full -- wrangler-dev package`.
export default defineConfig({
  test: { include: ['test/cli/*.e2e.ts'], fileParallelism: false, testTimeout: 600_000, hookTimeout: 180_000 },
});
