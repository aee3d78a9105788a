import { networkInterfaces } from 'node:os';
import { defineConfig } from 'vitest/config';
import edge from '../../edge/vitest.config.ts';

// A broken guard would connect to whatever the tests name.
if (!('test0' in networkInterfaces()))
  throw new Error('These tests need their network namespace: run "npm run test:full -- egress".');

export default defineConfig({ test: { ...edge.test, include: ['test/e2e/egress/*.egress.ts'] } });
