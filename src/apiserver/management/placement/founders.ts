/** A cluster that is created while one of its replicas is unreachable starts with the others, and adds the rest later. */
import { peekIdentity } from '../../../keyspace/join.ts';
import { unlessSilent } from '../../../keyspace/silence.ts';
import { mainRoute } from '../../../keyspace/tenant-routes.ts';
import type { Bindings } from '../../../protocol/bindings.ts';
import type { JoinAnswer } from '../../../protocol/join.ts';
import { firstMembers } from '../../../protocol/placement.ts';
import type { TenantRef } from '../../tenants/tenant.ts';

/** Undefined for those that are unreachable. */
function firstIdentities(env: Bindings, ref: TenantRef): Promise<(JoinAnswer | undefined)[]> {
  const route = mainRoute(env, { ...ref, members: firstMembers(ref.placement) });
  return Promise.all(
    route.members.map((id) => unlessSilent(route, id, () => peekIdentity(route, id)).catch(() => undefined)),
  );
}

/**
 * For a cluster that has never served. An earlier attempt's choice stands. Any two choices are majorities, and the replica
 * that they share agrees to only one.
 */
export async function withFounders(env: Bindings, ref: TenantRef): Promise<TenantRef> {
  if (ref.members.length < 3 || (env.REPLICA ?? env.REPLICA_PROCESS_1) === undefined) return ref;
  const identities = await firstIdentities(env, ref);
  const agreed = (identities.find((one) => one?.state === 'started') ?? identities.find((one) => one?.founders))
    ?.founders;
  const members = ref.members.filter((id) => (agreed ? id in agreed : identities[id - 1] !== undefined));
  return members.length * 2 > ref.members.length ? { ...ref, members } : ref;
}

export const lacksFounders = ({ members, placement: { replicas } }: TenantRef): boolean =>
  members.length < replicas && members.length * 2 > replicas;

export const areFoundersReachable = async (env: Bindings, ref: TenantRef): Promise<boolean> =>
  !(await firstIdentities(env, ref)).includes(undefined);
