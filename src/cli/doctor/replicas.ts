/** Checks the Raft group. Cloudflare does not report where an object runs, so round trips are the evidence. */
import { locationOf, type Placement } from '../../protocol/groups/placement.ts';
import type { Members, MembersResponse } from '../shared/cluster-api.ts';
import type { Check } from './session.ts';

/** Light in fiber needs this long for 200 km and back. */
const SAME_SITE_MS = 2;

export const replicaLocations: Check = async (session) => {
  const placement = (await session.deployment())?.placement;
  return session.judgeGroup((group) => describeGroup(group, placement));
};

/** Throws if a replica is unreachable or the group does not match its placement. */
export function describeGroup({ members, replicas }: MembersResponse, placement: Placement | undefined): string {
  const lost = members.voters.find(
    (voter) => !replicas?.some(({ id, roundTripMs }) => id === voter && roundTripMs !== null),
  );
  if (replicas === undefined) throw new Error('this server does not report on its replicas: upgrade it');
  const faulty = replicas.find(({ fault }) => fault !== undefined);
  if (faulty !== undefined) throw new Error(`replica ${faulty.id}: ${faulty.fault}`);
  if (lost !== undefined)
    throw new Error(`the Worker cannot reach replica ${lost}: if that lasts, run gunwale replicas replace ${lost}`);
  if (placement !== undefined) return describeLocations(members, members.layout?.placement ?? placement);
  return `replicas ${members.voters.join(', ')} respond; locations not checked (needs the operator.kubeconfig of a deploy)`;
}

function describeLocations({ leader, voters, roundTrips, layout }: Members, placement: Placement): string {
  if (voters.length !== placement.replicas)
    throw new Error(`${voters.length} replicas vote instead of ${placement.replicas}: finish gunwale replicas replace`);
  const locate = (id: number): string => layout?.locations[id] ?? locationOf(placement, id);
  const home = locate(leader);
  const followers = voters
    .filter((id) => id !== leader)
    .map((id) => {
      const location = locate(id);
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
