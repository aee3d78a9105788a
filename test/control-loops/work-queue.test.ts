import { expect, test } from 'vitest';
import { WorkQueue } from '../../durable-objects/control-loops/work-queue.ts';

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
