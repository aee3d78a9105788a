import { expect, test } from 'vitest';
import { describeGroup } from '../../../src/cli/doctor/replicas.ts';
import type { Members } from '../../../src/cli/shared/cluster-api.ts';
import type { Placement } from '../../../src/protocol/groups/placement.ts';

const trips = (ms: number): Members['roundTrips'] => [1, 2, 3].map((id) => ({ id, ms }));

function check(changes: Partial<Members>, locations: Placement['locations'] = ['wnam', 'enam', 'weur']): string {
  const members = { leader: 1, voters: [1, 2, 3], learners: [], roundTrips: trips(70), ...changes };
  return describeGroup(
    { members, replicas: members.voters.map((id) => ({ id, roundTripMs: 5 })) },
    { replicas: 3, locations },
  );
}

test.each([
  [{ leader: 2 }, 'the leader is in enam instead of wnam'],
  [{ voters: [1, 2] }, '2 replicas vote instead of 3'],
  [{ roundTrips: [] }, 'replica 2 (enam) does not respond'],
  [{ roundTrips: trips(1) }, 'too near for enam and wnam'],
])('%j fails', (changes, message) => {
  expect(() => check(changes)).toThrow(message);
});

test('replicas of one location may be close, and any of them may lead', () => {
  expect(check({ leader: 2, roundTrips: trips(1) }, ['weur'])).toBe('2 weur (leader), 1 weur (1 ms), 3 weur (1 ms)');
});
