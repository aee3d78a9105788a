/** The operator's route for a Raft group without a quorum. Authentication and routing must not need one either. */

import * as v from 'valibot';
import { passivePolicy } from '../apiserver/policy/bundle.ts';
import type { ClientRequest } from '../apiserver/request/client-request.ts';
import { receiveBody } from '../apiserver/request/upload.ts';
import { MembershipError } from '../keyspace/admin/members.ts';
import { ShardRecovery } from '../keyspace/admin/recovery.ts';
import { routeOf } from '../keyspace/routing/tenant-routes.ts';
import { RUNTIME } from '../keyspace/shared/dependencies.ts';
import { MAIN } from '../keyspace/shared/shards.ts';
import { badRequest, notFound } from '../machinery/status/status.ts';
import { announceRecovery } from '../management/shards/members.ts';
import { logPlatformError } from '../protocol/platform-errors.ts';
import type { IsolateDeployment } from './deployment.ts';
import type { TenantRuntime } from './runtime.ts';

/** How long one request works on a recovery; a client that finds it pending asks again. */
const WORK_MS = 5_000;
const MAX_BODY_BYTES = 1 << 10;

const schema = v.pipe(
  v.string(),
  v.parseJson(),
  v.strictObject({ survivor: v.optional(v.pipe(v.number(), v.integer(), v.minValue(1))) }),
);

/** GET: the plan. POST `{"survivor": ID}` rebuilds the group from that replica, and POST `{}` continues. */
export async function serveRecovery(
  request: ClientRequest,
  deployment: IsolateDeployment,
  runtime: TenantRuntime,
  shard: string,
): Promise<Response> {
  // The settings have the shard map. Without them, only the shards of their source can be found.
  if (shard !== MAIN)
    await runtime.server(passivePolicy).catch((error) => logPlatformError('reading the shard map', error));
  const route = routeOf(deployment.env, { ...runtime.shards(), create: false }, shard);
  if (route === undefined) throw notFound({ group: '', name: 'shard' }, shard);
  const recovery = new ShardRecovery(route, RUNTIME);
  try {
    if (request.method === 'GET') return Response.json(await recovery.plan());
    const wanted = v.safeParse(schema, new TextDecoder().decode(await receiveBody(request, MAX_BODY_BYTES)));
    if (!wanted.success) throw badRequest('expected {"survivor": ID} or {}');
    if (wanted.output.survivor !== undefined) await recovery.force(wanted.output.survivor);
    const progress = await recovery.advance(RUNTIME.now() + WORK_MS);
    if (wanted.output.survivor !== undefined || progress.pending === undefined)
      await announceRecovery(deployment.open(runtime.ref), shard);
    await deployment.repairs.noteMembers(runtime, shard, progress.members);
    deployment.repairs.resumeRestore(runtime);
    return Response.json(progress);
  } catch (error) {
    throw error instanceof MembershipError ? badRequest(error.message) : error;
  }
}
