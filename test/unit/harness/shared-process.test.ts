import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { BudgetedCache } from '../../../src/util/budgeted-cache.ts';
import { compiledByText } from '../../../src/util/compiled-cache.ts';
import { isolateMemory } from '../../../src/util/memory-budget.ts';
import { WatchLease, watchQuota } from '../../../src/util/watch-quota.ts';
import { tierOfFile } from '../../runner/test-files.ts';
import { resetModuleState, STATE, withReset } from '../../support/setup/module-state.ts';
import { endBackgroundWork } from '../../support/setup/timers.ts';

const CHECKOUT = join(import.meta.dirname, '../../..');
const read = (file: string): string => readFileSync(join(CHECKOUT, file), 'utf8');

test('the next file finds empty budgets and caches, which work together', () => {
  const compile = vi.fn((text: string) => text);
  const compiled = compiledByText(compile);
  compiled('a');
  new BudgetedCache<string, number>(1_000, (bytes) => bytes).set('a', 100);
  watchQuota.renew(new WatchLease('owner'), 1_000);
  resetModuleState();
  expect(isolateMemory.usage).toEqual({ reserved: 0, cached: 0, queued: 0 });
  expect(watchQuota.heldBy('owner').count).toBe(0);

  compiled('a');
  watchQuota.renew(new WatchLease(), 500);
  expect(compile).toHaveBeenCalledTimes(2);
  expect(isolateMemory.usage.cached).toBeGreaterThan(0);
  expect(isolateMemory.usage.reserved).toBe(500);
});

test.each(Object.keys(STATE))('%s declares the state that is reset', (file) => {
  expect(() => withReset(file, read(file))).not.toThrow();
  expect(() => withReset(file, '')).toThrow('does not declare');
});

test('timers end with their file', async () => {
  const fire = vi.fn();
  setTimeout(fire, 1);
  setInterval(fire, 1);
  await endBackgroundWork();
  await sleep(5);
  expect(fire).not.toHaveBeenCalled();
});

test('no helper registers a hook or a stub as it loads, which only the first file would get', () => {
  const files = globSync('test/{unit,support}/**/*.ts', { cwd: CHECKOUT });
  const helpers = files.filter((file) => tierOfFile(file) === undefined && !/support.setup/.test(file));
  expect(helpers.length).toBeGreaterThan(0);
  expect(helpers.filter((file) => /^(?:(?:before|after)(?:Each|All)\(|vi\.)/m.test(read(file)))).toEqual([]);
});
