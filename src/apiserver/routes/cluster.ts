/**
 * The operator's route: GET describes the cluster, PUT creates it or changes its settings. It bypasses the filter chain, so
 * that it works before the cluster exists and can repair settings that lock everyone out.
 */

import * as v from 'valibot';
import { badRequest, conflict, methodNotAllowed, notFound } from '../../machinery/status/status.ts';
import { resyncOperation } from '../../protocol/controller-work.ts';
import { bootstrap } from '../bootstrap/index.ts';
import { expressionLimitError } from '../config/expression-limits.ts';
import { SETTING_NAMES } from '../config/index.ts';
import { readBody } from '../context/body.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { releaseMemory } from '../request/memory.ts';
import { CLUSTERS, type ClusterInfo, type ClusterUpdate, clusterUpdateSchema } from '../tenants/management.ts';
import { generateAdminToken, type StoredSettings } from '../tenants/settings.ts';
import type { Tenant } from '../tenants/tenant.ts';

const NAME = 'default';

/** The caller has checked the operator token. */
export async function serveCluster(request: ClientRequest, tenant: Tenant): Promise<Response> {
  if (request.method !== 'GET' && request.method !== 'PUT') throw methodNotAllowed();
  const stored = request.method === 'PUT' ? await apply(await readUpdate(request), tenant) : await tenant.settings();
  if (stored === undefined) throw notFound(CLUSTERS, NAME);
  const { placement, adminToken, settings } = stored;
  const info: ClusterInfo = {
    name: NAME,
    placement,
    adminToken,
    clientCertificates: settings.edgeClientCertificates === true,
  };
  return Response.json(info, { headers: { 'Cache-Control': 'no-store' } });
}

async function readUpdate(request: ClientRequest): Promise<ClusterUpdate> {
  const schema = v.pipe(v.string(), v.parseJson(undefined, 'not JSON'), clusterUpdateSchema);
  const body = await readBody(request).finally(() => releaseMemory(request));
  const result = v.safeParse(schema, new TextDecoder().decode(body));
  if (!result.success) throw badRequest(`${v.getDotPath(result.issues[0]) ?? 'body'}: ${result.issues[0].message}`);
  const unknown = Object.keys(result.output.settings).find((name) => !SETTING_NAMES.includes(name));
  if (unknown !== undefined) throw badRequest(`unknown setting ${JSON.stringify(unknown)}`);
  return result.output;
}

/** Idempotent, so that repeating it completes an interrupted creation. */
async function apply(update: ClusterUpdate, tenant: Tenant): Promise<StoredSettings> {
  const change = (before: StoredSettings): StoredSettings => {
    const created = JSON.stringify(before.placement);
    if (created !== JSON.stringify(tenant.ref.placement))
      throw conflict(
        CLUSTERS,
        NAME,
        `its replicas cannot be moved by a deploy; deploy with the placement it was created with, ${created}`,
      );
    const settings = { ...(update.replace ? {} : before.settings), ...update.settings };
    const excess = expressionLimitError(settings, before.settings);
    if (excess !== undefined) throw badRequest(excess);
    return {
      ...before,
      settings,
      adminToken: update.rotateAdminToken ? generateAdminToken() : before.adminToken,
    };
  };
  const existing = await tenant.settings();
  const unchanged = existing !== undefined && JSON.stringify(existing) === JSON.stringify(change(existing));
  const stored = unchanged ? existing : await tenant.updateSettings(change);
  await bootstrap(await tenant.config(), tenant.ref.uid, tenant.keyspace(), new Date());
  // A deploy restarts the server. Changed settings have requested the resync already.
  if (unchanged) await tenant.keyspace().propose({ conditions: [], operations: [resyncOperation()] });
  return stored;
}
