import { expect, test } from 'vitest';
import { resultOf } from '../../../src/controllers/runtime/outcome.ts';
import { Task } from '../../../src/controllers/runtime/task.ts';
import { WorkQueue } from '../../../src/controllers/runtime/work-queue.ts';

test.each([
  ['distinct items', (i: number) => `item-${i}`, 200],
  ['one item', () => 'item', 4_000],
  ['one long item', () => 'x'.repeat(2_048), 512],
])('after 200 rows of %s, the next read has a fitting size', (_, itemOf, window) => {
  const queue = new WorkQueue();
  queue.update(
    Array.from({ length: 200 }, (_, id) => ({ id, loop: 'namespace', item: itemOf(id) })),
    0,
  );
  queue.acknowledged(queue.finished);
  expect(queue.window).toBe(window);
});

test('a timed entry waits while another one for its object is running or paused', () => {
  const queue = new WorkQueue();
  queue.update(
    [0, 1].map((id) => ({ id, loop: 'job', item: 'a', at: id })),
    1,
  );
  const [first, timed] = queue.due(1);
  const blocked = () => [first!, timed!].map((entry) => queue.isRunning(entry));
  queue.start(first!, 1);
  expect(blocked()).toEqual([true, true]);
  queue.settle(first!, 'paused', 1);
  expect(blocked()).toEqual([false, true]);
  queue.start(first!, 1);
  queue.settle(first!, resultOf([]), 1);
  expect([blocked(), queue.finished]).toEqual([[false, false], [0]]);
});

test('a stored delay does not hold back a row that was added later', () => {
  const rows = [1, 2].map((id) => ({ id, loop: 'job', item: 'a' }) as const);
  for (const read of [rows, rows.slice(1)]) {
    const queue = new WorkQueue([[1, 60_000]]);
    queue.update(read, 0);
    expect(queue.due(0)).toMatchObject([{ id: 2 }]);
  }
  const queue = new WorkQueue([[1, 60_000]]);
  queue.update(rows.slice(0, 1), 0);
  expect([queue.due(0), queue.nextWake]).toEqual([[], 60_000]);
});

test('a removed row that is read again does not take the place of a newer one', () => {
  const queue = new WorkQueue();
  const row = (id: number) => ({ id, loop: 'job' as const, item: 'a' });
  queue.update([row(9)], 0);
  queue.update([row(5), row(9)], 0);
  expect([queue.finished, queue.due(0).map(({ id }) => id)]).toEqual([[5], [9]]);
});

test('a paused resync adds no more work behind a backlog, but is not starved', () => {
  const queue = new WorkQueue();
  const backlog = Array.from({ length: 150 }, (_, i) => ({ id: i + 1, loop: 'job' as const, item: `${i}` }));
  queue.update([{ id: 0, loop: 'resync', item: '' }, ...backlog], 0);
  const [resync, ...others] = queue.ready(0);
  expect(resync!.loop).toBe('resync');
  resync!.task = new Task(async () => resultOf(['done']));
  expect([0, 20_000].map((now) => queue.ready(now).includes(resync!))).toEqual([false, true]);
  for (const entry of others.slice(50)) queue.discard(entry);
  expect(queue.ready(0)).toContain(resync);
});
