import type { Members } from '../../protocol/groups/members.ts';
import { type Location, replicaLocations } from '../../protocol/groups/placement.ts';
import type { Layout } from '../../protocol/storage/layout.ts';

export interface MovePlan {
  /** Members that fit the placement, in the order of its locations. */
  kept: number[];
  /** One entry for each replica that is still to be added. */
  missing: Location[];
}

/** Whether the leader is replicating to a member, or is that member. */
export const isHealthy = ({ leader, behind }: Members, id: number): boolean =>
  id === leader || behind.some((peer) => peer.id === id && peer.state === 'replicate');

/** Matches members to the wanted locations. Where there is a choice it keeps the leader, then healthy voters. */
export function planMove({ placement, locations, replaceThrough = 0 }: Layout, members: Members): MovePlan {
  const { leader, voters, learners } = members;
  const healthy = voters.filter((id) => isHealthy(members, id));
  const candidates = [...voters.filter((id) => id === leader), ...healthy, ...voters, ...learners];
  const plan: MovePlan = { kept: [], missing: [] };
  for (const location of replicaLocations(placement)) {
    const match = candidates.find((id) => id > replaceThrough && locations[id] === location && !plan.kept.includes(id));
    if (match === undefined) plan.missing.push(location);
    else plan.kept.push(match);
  }
  return plan;
}
