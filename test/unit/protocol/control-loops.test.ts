import { expect, test } from 'vitest';
import { CONTROL_LOOPS, CONTROLLERS, LOOPS, QUEUES } from '../../../src/protocol/services/control-loops.ts';
import { controllerWork, parseControllerWork } from '../../../src/protocol/services/controller-work.ts';

test('no two loops have the same name', () => {
  const names = CONTROL_LOOPS.map(({ name }) => name);
  expect(names).toEqual([...new Set(names)]);
});

test('every numbered queue has a loop, except that of Clusters', () => {
  expect(LOOPS.filter((queue) => !QUEUES.some((name) => name === queue))).toEqual(['cluster']);
});

test('the name of every other queue survives its stored form', () => {
  const stored = CONTROLLERS.map((queue) => controllerWork(queue, 'a/b'));
  expect(stored.map((work) => parseControllerWork(work)?.controller)).toEqual(CONTROLLERS);
});
