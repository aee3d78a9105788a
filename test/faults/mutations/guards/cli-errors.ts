/** What the command's errors must not print. */
import type { Guard } from '../guards.ts';

export const guards: Guard[] = [
  {
    guard: 'a stray argument, which may be a secret, is not printed',
    file: 'src/cli/suggestions.ts',
    find: 'excess !== undefined',
    replace: 'false',
    test: 'test/unit/cli/habits.test.ts > a suggestion follows > a stray argument is counted, and not printed',
  },
];
