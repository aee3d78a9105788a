import type { ReplicaLink } from '../../protocol/groups/address.ts';
import type { JoinRequest, JoinResponse } from '../../protocol/groups/join.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import { call, OPERATIONS } from '../../protocol/wire/operations.ts';

/** Includes creating the object, possibly on another continent. */
const JOIN_MS = 4_000;

interface Addresses {
  readonly tenant: string;
  readonly shard: string;
  link(id: number): ReplicaLink;
}

/** Sends one step of a join. Rejects if the object is unreachable or rejects the request. */
export async function joinStep(link: ReplicaLink, request: JoinRequest): Promise<JoinResponse> {
  const { status, result } = await call(link, OPERATIONS.join, request, JOIN_MS).catch((error: unknown) => {
    logPlatformError(`join call to replica ${request.shard}/${request.id}`, error);
    throw error;
  });
  if (status !== 'ok') throw new Error(`replica ${request.id} refuses to ${request.step}: ${status}`);
  return result();
}

/** Undefined if the object is unreachable. */
export function readIdentity(route: Addresses, id: number): Promise<JoinResponse | undefined> {
  const { tenant, shard } = route;
  return joinStep(route.link(id), { tenant, shard, id, step: 'peek' }).catch(() => undefined);
}
