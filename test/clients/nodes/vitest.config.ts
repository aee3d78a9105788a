import { defineConfig } from 'vitest/config';

export default defineConfig({
  test: {
    include: ['test/clients/nodes/*.e2e.ts'],
    fileParallelism: false,
    testTimeout: 600_000,
    hookTimeout: 600_000,
  },
});
