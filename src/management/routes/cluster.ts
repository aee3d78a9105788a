/**
 * The operator's route: GET describes the cluster, PUT creates it or changes its settings. It bypasses the filter chain, so
 * that it works before the cluster exists and can repair settings that lock everyone out.
 */

import * as v from 'valibot';
import { bootstrap } from '../../apiserver/bootstrap/index.ts';
import { expressionLimitError } from '../../apiserver/config/expression-limits.ts';
import { SETTING_NAMES } from '../../apiserver/config/index.ts';
import { readBody } from '../../apiserver/context/body.ts';
import type { ClientRequest } from '../../apiserver/request/client-request.ts';
import { answerError } from '../../apiserver/request/error-response.ts';
import { releaseMemory } from '../../apiserver/request/memory.ts';
import { requestUrl } from '../../apiserver/request/url.ts';
import { warningHeaders } from '../../apiserver/request/warnings.ts';
import {
  CLUSTERS,
  type ClusterInfo,
  type ClusterUpdate,
  clusterUpdateSchema,
  versionUpdateSchema,
} from '../../apiserver/tenants/management.ts';
import {
  frontProxyChangeError,
  generateAdminToken,
  normalized,
  type StoredSettings,
  withState,
} from '../../apiserver/tenants/settings.ts';
import type { Deployment, Tenant } from '../../apiserver/tenants/tenant.ts';
import { isShardedBy } from '../../keyspace/shared/shards.ts';
import { releaseOf } from '../../machinery/api/releases.ts';
import { badRequest, conflict, notFound } from '../../machinery/status/status.ts';
import { resyncOperation } from '../../protocol/services/controller-work.ts';
import { allSteps } from '../../util/steps.ts';
import { betweenOperations, repeatIfSuperseded, startOperation } from '../run.ts';
import type { Resharding } from '../shards/copy.ts';

const NAME = 'default';

/** Runs after an update that was not a dry run. */
type Updated = (changesStatus: boolean) => unknown;

/** The caller has checked the operator token. */
export function serveCluster(
  request: ClientRequest,
  deployment: Deployment,
  tenant: Tenant,
  updated: Updated,
): Promise<Response> {
  return respond(request, async (warnings): Promise<ClusterInfo> => {
    const stored =
      request.method === 'PUT'
        ? await apply(await readUpdate(request), { deployment, tenant }, warnings, updated)
        : await tenant.settings();
    if (stored === undefined) throw notFound(CLUSTERS, NAME);
    const { placement, adminToken, settings } = stored;
    const clientCertificates = settings.edgeClientCertificates === true;
    const { settingsStatus } = await import('../settings/status.ts');
    const shown = { settings: settingsStatus(tenant, stored).settings, flags: settings.flags as ClusterInfo['flags'] };
    return { name: NAME, placement, adminToken, clientCertificates, kubernetesVersion: releaseOf(stored), ...shown };
  });
}

/** The caller has checked the operator token. */
export function serveVersion(request: ClientRequest, tenant: Tenant, changed: () => void): Promise<Response> {
  return respond(request, async (warnings): Promise<Pick<ClusterInfo, 'kubernetesVersion'>> => {
    const existing = await tenant.settings();
    if (existing === undefined && tenant.source.needsRecord) throw notFound(CLUSTERS, NAME);
    if (request.method === 'GET') return { kubernetesVersion: releaseOf(existing) };
    const { kubernetesVersion, dryRun } = await readJson(request, versionUpdateSchema);
    if (kubernetesVersion !== releaseOf(existing)) {
      await betweenOperations(tenant, (fenced) =>
        fenced.updateSettings((stored) => ({ ...stored, kubernetesVersion }), [], { dryRun, warnings }),
      );
      if (!dryRun) changed();
    }
    return { kubernetesVersion };
  });
}

/** A refusal carries the warnings too. */
async function respond(request: ClientRequest, handle: (warnings: string[]) => Promise<object>): Promise<Response> {
  const warnings: string[] = [];
  const response = await handle(warnings).then(
    (body) => Response.json(body, { headers: { 'Cache-Control': 'no-store' } }),
    (error: unknown) => {
      if (warnings.length === 0) throw error;
      return answerError(error, request, new URLSearchParams());
    },
  );
  for (const value of warningHeaders(warnings)) response.headers.append('Warning', value);
  return response;
}

async function readJson<T extends { dryRun: boolean }>(
  request: ClientRequest,
  schema: v.GenericSchema<unknown, T>,
): Promise<T> {
  const body = await readBody(request).finally(() => releaseMemory(request));
  const result = v.safeParse(
    v.pipe(v.string(), v.parseJson(undefined, 'not JSON'), schema),
    new TextDecoder().decode(body),
  );
  if (!result.success) throw badRequest(`${v.getDotPath(result.issues[0]) ?? 'body'}: ${result.issues[0].message}`);
  return { ...result.output, dryRun: result.output.dryRun || requestUrl(request.url).searchParams.has('dryRun') };
}

async function readUpdate(request: ClientRequest): Promise<ClusterUpdate> {
  const update = await readJson(request, clusterUpdateSchema);
  const unknown = Object.keys(update.settings).find((name) => !SETTING_NAMES.includes(name));
  if (unknown !== undefined) throw badRequest(`unknown setting ${JSON.stringify(unknown)}`);
  return update;
}

/** Idempotent, so that repeating it completes an interrupted creation. */
async function apply(
  update: ClusterUpdate,
  { deployment, tenant }: Resharding,
  warnings: string[],
  updated: Updated,
): Promise<StoredSettings> {
  const { dryRun } = update;
  const shards = update.shards && [...new Set(update.shards)];
  const existing = await tenant.settings();
  const change = (before: StoredSettings): StoredSettings => {
    const created = JSON.stringify(before.placement);
    if (created !== JSON.stringify(tenant.ref.placement))
      throw conflict(
        CLUSTERS,
        NAME,
        `its replicas cannot be moved by a deploy; deploy with the placement it was created with, ${created}`,
      );
    const settings = { ...(update.replace ? {} : before.settings), ...update.settings };
    const error =
      frontProxyChangeError(settings, before.settings) ??
      expressionLimitError({ kubernetesVersion: before.kubernetesVersion, ...settings }, before.settings);
    if (error !== undefined) throw badRequest(error);
    return normalized({
      ...before,
      ...(existing === undefined && shards?.length && { state: 'provisioning' }),
      settings,
      adminToken: update.rotateAdminToken && !dryRun ? generateAdminToken() : before.adminToken,
    });
  };
  if (shards && existing && existing.state !== 'provisioning' && !isShardedBy(existing.shards ?? [], shards))
    throw conflict(
      CLUSTERS,
      NAME,
      'a deploy cannot change its shards; suspend it and use "gunwale cluster update default --shard"',
    );
  const unchanged = existing !== undefined && JSON.stringify(existing) === JSON.stringify(change(existing));
  const store = (handle: Tenant): Promise<StoredSettings> => handle.updateSettings(change, [], { dryRun, warnings });
  const isServed = existing !== undefined && existing.state !== 'provisioning';
  const changesVersion = isServed && releaseOf(change(existing)) !== releaseOf(existing);
  const stored = unchanged ? existing : await (changesVersion ? betweenOperations(tenant, store) : store(tenant));
  if (dryRun) return stored;
  if (stored.state === 'provisioning') {
    const { reshard } = await import('../shards/reshard.ts');
    await repeatIfSuperseded(async () => {
      const { tenant: fenced } = await startOperation(tenant, 'provisioning');
      if ((await fenced.settings())?.state !== 'provisioning') return;
      await allSteps(reshard({ deployment, tenant: fenced }, shards ?? []));
      await fenced.updateSettings((current) => withState(current, undefined));
    });
  }
  await bootstrap(await tenant.config(), tenant.ref.uid, tenant.keyspace(), new Date());
  // A deploy restarts the server. Changed settings have requested the resync already.
  if (unchanged) await tenant.keyspace().propose({ conditions: [], operations: [resyncOperation()] });
  await updated(
    existing === undefined ? releaseOf(existing) !== releaseOf(stored) || stored.state !== undefined : !unchanged,
  );
  return stored;
}
