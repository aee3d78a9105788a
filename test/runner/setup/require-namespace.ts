// For the tests of the egress guard: a broken guard would connect to whatever they name.
import { networkInterfaces } from 'node:os';

if (!('test0' in networkInterfaces())) {
  throw new Error('These tests need their network namespace: run "npm run test:full -- egress".');
}
