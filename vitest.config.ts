import { defineConfig } from 'vitest/config';

// The unit tests. None is about time: one that is slow on a busy machine is right.
export default defineConfig({
  test: {
    include: ['test/**/*.test.ts'],
    // As in the Worker.
    setupFiles: ['src/util/freeze-prototypes.ts'],
    maxWorkers: '100%',
    testTimeout: 180_000,
    hookTimeout: 180_000,
  },
});
