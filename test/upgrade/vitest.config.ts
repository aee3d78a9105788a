import { defineConfig } from 'vitest/config';

// Not part of the unit tests, because it needs the git history.
export default defineConfig({
  test: { include: ['test/upgrade/*.upgrade.ts'], testTimeout: 180_000, hookTimeout: 180_000 },
});
