/** The search for devices has bounds on its work and memory. */
import type { Guard } from '../guards.ts';

const SEARCH = 'src/controllers/workloads/devices/search.ts';
const TESTS = 'test/unit/controllers/workloads/device-search.test.ts';

export const guards: Guard[] = [
  {
    guard: 'a search for devices has a limit of steps',
    file: SEARCH,
    find: 'this.steps > limit || ',
    replace: '',
    test: `${TESTS} > a search stops at its limit of steps`,
  },
  {
    guard: 'pruning counts toward the limit of a search',
    file: SEARCH,
    find: 'yield this.#count(next.value);',
    replace: 'yield next.value;',
    test: `${TESTS} > a search stops at its limit of steps`,
  },
  {
    guard: 'pruning does not gather more candidates than fit in memory',
    file: SEARCH,
    find: 'this.#objects > MAX_OBJECTS_TO_PRUNE',
    replace: 'false',
    test: `${TESTS} > a search does without pruning if that would fill the memory`,
  },
  {
    guard: 'a search forgets its dead ends when they are too many',
    file: 'src/controllers/workloads/devices/dead-ends.ts',
    find: 'this.#bytes > MAX_TABLE_BYTES',
    replace: 'false',
    test: `${TESTS} > the dead ends of a search have a bound on their memory`,
  },
];
