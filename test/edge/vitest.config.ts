import { defineConfig } from 'vitest/config';

// Run by `npm run test:edge`. Each file starts its own rig.
export default defineConfig({
  test: {
    include: ['test/edge/**/*.edge.ts'],
    fileParallelism: false,
    testTimeout: 180_000,
    hookTimeout: 180_000,
    expect: { poll: { timeout: 60_000, interval: 100 } },
  },
});
