/**
 * The members of one of a cluster's shards. Like every non-resource path it needs a rule, which leaves `system:masters`
 * and cluster administrators. In a managed cluster only the operator's token passes, which arrives by the loopback entry.
 */

import * as v from 'valibot';
import { MembershipError, type ShardMembers } from '../../keyspace/admin/members.ts';
import { shardNames } from '../../keyspace/shared/shards.ts';
import { badRequest, forbidden, serviceUnavailable } from '../../machinery/status/status.ts';
import { traitsOf } from '../../protocol/cluster-traits.ts';
import { DeadlineExceededError } from '../../protocol/storage/write-deadline.ts';
import type { RequestContext } from '../context/context.ts';
import { readJson } from '../context/json-body.ts';
import type { AppDeps, PathHandler } from './deps.ts';

/** How long one request works on a change; a client that finds it not done asks again. */
const WORK_MS = 10_000;

const id = v.pipe(v.number(), v.integer(), v.minValue(1));
const schema = v.union([v.strictObject({ replace: id }), v.strictObject({ transfer: id })]);

function membersOf({ tenant, info }: RequestContext, deps: AppDeps): ShardMembers | undefined {
  const shard = info.params.shard!;
  if (!traitsOf(tenant).trusted && deps.loopback === undefined)
    throw forbidden({ group: '', name: '' }, shard, "only the deployment's operator token may manage replicas");
  if (deps.members === undefined) throw serviceUnavailable('this process does not lead to the replicas');
  return deps.members(tenant, shard);
}

/** The members as the leader reports them, with their locations and round trips, and the names of all shards. */
export const showReplicas: PathHandler = async (ctx, _policy, deps) => {
  const members = membersOf(ctx, deps);
  if (members === undefined) return undefined;
  const shown = await members.show(Date.now() + WORK_MS);
  const shards = shardNames(deps.config.tenant.shards);
  return Response.json({ members: shown, ...(await members.locate(shown)), shards, colo: ctx.request.cf?.colo });
};

/** `{"replace": ID}` puts a new replica in a member's place, and `{"transfer": ID}` moves leadership. Both are idempotent. */
export const changeReplicas: PathHandler = async (ctx, policy, deps) => {
  const members = membersOf(ctx, deps);
  if (members === undefined) return undefined;
  const deadline = Math.min(Date.now() + WORK_MS, ctx.deadline ?? Infinity);
  const wanted = v.safeParse(schema, await readJson(ctx.request, v.unknown()).catch(() => undefined));
  if (!wanted.success) throw badRequest('expected {"replace": ID} or {"transfer": ID}');
  if (policy.deadline?.()) throw new DeadlineExceededError();
  try {
    if ('replace' in wanted.output) return Response.json(await members.replace(wanted.output.replace, deadline));
    return Response.json({ done: true, members: await members.transfer(wanted.output.transfer, deadline) });
  } catch (error) {
    if (error instanceof MembershipError) throw badRequest(error.message);
    throw error;
  }
};
