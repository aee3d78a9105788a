/**
 * Tells `gunwale deploy` whether its upload is serving. It takes no credentials, because a deploy has none for a Worker that
 * has no root key, and so it reveals only the upload's random id and three counts.
 */

import type { ReplicaReport } from '../../keyspace/admin/replica-stats.ts';
import { membersClient } from '../../keyspace/connect.ts';
import type { ShardedTenant } from '../../keyspace/routing/tenant-routes.ts';
import { MAIN, shardNames } from '../../keyspace/shared/shards.ts';
import { tooManyRequests } from '../../machinery/status/status.ts';
import type { Bindings } from '../../protocol/bindings.ts';
import { type CodeVersionReport, codeVersionOf } from '../../protocol/code-version.ts';
import { SYSTEM_TENANT } from '../tenants/settings.ts';

/** Anyone can call the route, so an isolate asks the replicas at most this often. */
const INTERVAL_MS = 1_000;

const latest = new WeakMap<Bindings, { at: number; report?: CodeVersionReport }>();

export async function serveCodeVersion(env: Bindings, tenants: ShardedTenant[]): Promise<Response> {
  let entry = latest.get(env);
  if (entry === undefined || Date.now() - entry.at >= INTERVAL_MS) {
    entry = { ...entry, at: Date.now() };
    latest.set(env, entry);
    const created = await Promise.all(tenants.map(isCreated));
    const shards = tenants
      .filter((_, index) => created[index])
      .flatMap((tenant) => shardNames(tenant.shards).map((shard) => membersClient(env, tenant, shard)!.reports()));
    entry.report = summarize(codeVersionOf(env), await Promise.all(shards));
  }
  if (entry.report === undefined) throw tooManyRequests('the replicas are being asked, please try again', 1);
  return Response.json(entry.report, { headers: { 'Cache-Control': 'no-store' } });
}

/** A call would create the objects of `system`, which exists only after its first use. */
async function isCreated({ uid, existed }: ShardedTenant): Promise<boolean> {
  return uid !== SYSTEM_TENANT || ((await existed?.(MAIN).catch(() => true)) ?? true);
}

/** A shard of which no replica responds is left out: it may not have been created yet. */
export function summarize(codeVersion: string | undefined, shards: ReplicaReport[][]): CodeVersionReport {
  const replicas = { current: 0, outdated: 0, unreachable: 0 };
  for (const { up, stats } of shards.filter((reports) => reports.some(({ up }) => up)).flat()) {
    if (!up) replicas.unreachable++;
    else if (stats?.codeVersion === codeVersion) replicas.current++;
    else replicas.outdated++;
  }
  return { codeVersion, replicas };
}

/** Adds the Worker's version to a shard's members. A cluster's own isolate, which may have listed them, does not know it. */
export async function withCodeVersion(env: Bindings, response: Response): Promise<Response> {
  const codeVersion = codeVersionOf(env);
  if (codeVersion === undefined || !response.ok) return response;
  const headers = new Headers(response.headers);
  headers.delete('content-length');
  return Response.json({ ...(await response.json<object>()), codeVersion }, { headers });
}
