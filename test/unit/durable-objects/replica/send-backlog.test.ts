import { expect, test } from 'vitest';
import { SendBacklog } from '../../../../durable-objects/replica/object/send-backlog.ts';
import { MemoryBudget } from '../../../../src/util/memory-budget.ts';

test('frames count until they are transmitted, and a socket that takes none is reported', () => {
  const budget = new MemoryBudget(9e6);
  const backlog = new SendBacklog(budget);
  const [moving, stuck] = [{ bufferedAmount: 1e6 } as WebSocket, { bufferedAmount: 1e6 } as WebSocket];
  for (const socket of [moving, stuck]) backlog.add(socket, 1e6);
  expect([backlog.measure(0), backlog.isFull, budget.usage.reserved]).toEqual([[], true, 2e6]);
  Object.assign(moving, { bufferedAmount: 100 });
  expect([backlog.measure(10_000), backlog.isFull]).toEqual([[stuck], false]);
  backlog.delete(stuck);
  expect([backlog.isLarge, budget.usage.reserved]).toEqual([false, 0]);
});
