/**
 * A cluster that is created while one of its replicas is unreachable starts with the others, and adds the rest later.
 * `system` cannot move, so it needs all its replicas, and `gunwale deploy` bootstraps it at once.
 */

import type { Bindings } from '../../protocol/bindings.ts';
import type { JoinResponse } from '../../protocol/groups/join.ts';
import { firstMembers } from '../../protocol/groups/placement.ts';
import { readIdentity } from '../routing/join.ts';
import { unlessSilent } from '../routing/silence.ts';
import { type ShardRef, shardRoute } from '../routing/tenant-routes.ts';

/** Undefined for those that are unreachable. */
export function readIdentities(env: Bindings, ref: ShardRef): Promise<(JoinResponse | undefined)[]> {
  const route = shardRoute(env, ref);
  return Promise.all(
    ref.members.map((id) => unlessSilent(route, id, () => readIdentity(route, id)).catch(() => undefined)),
  );
}

const firstIdentities = (env: Bindings, ref: ShardRef): Promise<(JoinResponse | undefined)[]> =>
  readIdentities(env, { ...ref, members: firstMembers(ref.placement) });

/**
 * Chooses the first members of a cluster that has never served. An earlier attempt's choice stands. Any two choices are
 * majorities, and the replica that they share agrees to only one, so two groups cannot form.
 */
export async function withFounders<T extends ShardRef>(env: Bindings, ref: T): Promise<T> {
  if (ref.members.length < 3 || (env.REPLICA ?? env.REPLICA_PROCESS_1) === undefined) return ref;
  const identities = await firstIdentities(env, ref);
  const agreed = (identities.find((one) => one?.state === 'started') ?? identities.find((one) => one?.founders))
    ?.founders;
  const members = ref.members.filter((id) => (agreed ? id in agreed : identities[id - 1] !== undefined));
  return members.length * 2 > ref.members.length ? { ...ref, members } : ref;
}

export const lacksFounders = ({ members, placement: { replicas } }: ShardRef): boolean =>
  members.length < replicas && members.length * 2 > replicas;

export const areFoundersReachable = async (env: Bindings, ref: ShardRef): Promise<boolean> =>
  !(await firstIdentities(env, ref)).includes(undefined);
