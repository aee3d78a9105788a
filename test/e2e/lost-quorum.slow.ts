import { test } from 'vitest';
import { recoverAndLoseAll } from './lost-disks.ts';

test('clusters recover from the loss of two disks, and are not created again after that of all', () =>
  recoverAndLoseAll());
