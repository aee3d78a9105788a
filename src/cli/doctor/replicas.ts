/** Checks the Raft group. Cloudflare does not report where an object runs, so round trips are the evidence. */
import { MAIN } from '../../keyspace/shards.ts';
import { locationOf, type Placement } from '../../protocol/placement.ts';
import { type Members, membersPath } from '../cluster-api.ts';
import { retry } from '../retry.ts';
import type { Check } from './session.ts';

/** Light in fiber needs this long for 200 km and back. */
const SAME_SITE_MS = 2;

export const replicaLocations: Check = async (session) => {
  const placement = (await session.deployment())?.placement;
  if (placement === undefined)
    return { skipped: 'no placement is known: this needs the operator.kubeconfig of gunwale deploy' };
  // A group that just woke up needs a moment to measure round trips and move its leader.
  return retry(session.timeoutMs, async () => {
    const { members } = await session.client.json<{ members: Members }>('GET', membersPath(MAIN));
    return describeLocations(members, placement);
  });
};

/** Throws if the group does not match its placement. */
export function describeLocations({ leader, voters, roundTrips }: Members, placement: Placement): string {
  if (voters.length !== placement.replicas)
    throw new Error(`${voters.length} replicas vote instead of ${placement.replicas}: finish gunwale replicas replace`);
  const home = locationOf(placement, leader);
  const followers = voters
    .filter((id) => id !== leader)
    .map((id) => {
      const location = locationOf(placement, id);
      const ms = roundTrips?.find((trip) => trip.id === id)?.ms;
      if (ms === undefined)
        throw new Error(
          `replica ${id} (${location}) does not respond to the leader: if that lasts, run gunwale replicas replace ${id}`,
        );
      if (location !== home && ms < SAME_SITE_MS)
        throw new Error(
          `replica ${id} is ${ms} ms from the leader, too near for ${location} and ${home}: gunwale replicas replace ${id} tries the hint again`,
        );
      return `${id} ${location} (${Math.round(ms)} ms)`;
    });
  if (home !== placement.locations[0])
    throw new Error(
      `the leader is in ${home} instead of ${placement.locations[0]}: move it with gunwale replicas transfer`,
    );
  return [`${leader} ${home} (leader)`, ...followers].join(', ');
}
