import { expect, test } from 'vitest';
import { schedule } from '../../runner/schedule.ts';

/** Ends the oldest running job at each step, and returns what ran before each. */
async function steps(capacity: number, cores: Record<string, number | undefined>) {
  const running = new Map<string, () => void>();
  const jobs = Object.entries(cores).map(([name, cores]) => ({ name, cores }));
  const done = schedule(jobs, capacity, ({ name }) => new Promise((end) => running.set(name, end)));
  const seen = [];
  for (const [name, end] of running) {
    seen.push([...running.keys()].join(''));
    running.delete(name);
    end();
    await new Promise(setImmediate);
  }
  await done;
  return seen.join(' ');
}

test.each<[string, Record<string, number | undefined>, string]>([
  ['fills the cores', { a: 1, b: 1, c: 1 }, 'ab bc c'],
  ['lets a small job overtake', { a: 1.6, b: 1, c: 0.4 }, 'ac cb b'],
  ['runs a job that is too large for the machine', { a: 3, b: 1 }, 'a b'],
  ['runs nothing beside, or ahead of, a job without a size', { a: 1, b: undefined, c: 1, d: 1 }, 'a b cd d'],
])('the scheduler %s', async (_, cores, expected) => {
  expect(await steps(2, cores)).toBe(expected);
});
