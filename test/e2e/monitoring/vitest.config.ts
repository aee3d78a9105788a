import { defineConfig } from 'vitest/config';

// Run by `npm run test:full -- prometheus`. Needs prometheus and promtool on PATH.
export default defineConfig({
  test: {
    include: ['test/e2e/monitoring/*.e2e.ts'],
    testTimeout: 180_000,
    hookTimeout: 180_000,
    expect: { poll: { timeout: 60_000, interval: 250 } },
  },
});
