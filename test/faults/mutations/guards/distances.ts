/** The calls that an isolate spends on finding its nearest replica. */
import type { Guard } from '../guards.ts';

const CLIENT = 'test/unit/keyspace/client.test.ts > keyspace client';

export const guards: Guard[] = [
  {
    guard: 'slow calls start no measurement just after another',
    file: 'src/keyspace/routing/nearest.ts',
    find: 'memory.slowCalls.measuredAt = now();',
    replace: '',
    test: `${CLIENT} > measures once, although calls are slow meanwhile`,
  },
  {
    guard: 'an unfinished measurement makes no follower nearby',
    file: 'src/keyspace/routing/nearby.ts',
    find: 'isLocating || roundTrips.size === 0',
    replace: 'roundTrips.size === 0',
    test: `${CLIENT} > ignores round trips until a measurement shows whether a slow leader responds`,
  },
];
