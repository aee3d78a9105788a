/**
 * The operator's route: GET describes the cluster, PUT creates it or changes its settings. It bypasses the filter chain, so
 * that it works before the cluster exists and can repair settings that lock everyone out.
 */

import * as v from 'valibot';
import { isSameSecret } from '../authn/static-token.ts';
import { bootstrap } from '../bootstrap/index.ts';
import { type Config, SETTING_NAMES } from '../config/index.ts';
import { readBody } from '../context/body.ts';
import { notePolicyRevision } from '../policy/bundle.ts';
import { type Keyspace, PLAIN_META, type Revision, SETTINGS_KEY } from '../protocol/keyspace.ts';
import type { Placement } from '../protocol/placement.ts';
import { encodeStorageLimits, MAX_QUOTA_BYTES, STORAGE_LIMITS_KEY } from '../protocol/replica-settings.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { releaseMemory } from '../request/memory.ts';
import {
  badRequest,
  conflict,
  methodNotAllowed,
  notFound,
  requestEntityTooLarge,
  tooManyRequests,
  unauthorized,
} from '../status/status.ts';
import {
  CLUSTERS,
  type ClusterInfo,
  type ClusterUpdate,
  clusterUpdateSchema,
  MAX_SETTINGS_BYTES,
} from '../tenants/management.ts';
import { operatorToken } from '../tenants/root-key.ts';
import {
  configOf,
  DEFAULT_TENANT,
  decryptSettings,
  encryptSettings,
  generateAdminToken,
  generateSettings,
  ifAbsent,
  type StoredSettings,
} from '../tenants/settings.ts';

export interface ClusterDeps {
  rootKey: string;
  placement: Placement;
  keyspace: () => Keyspace;
  /** Creates the shard on first use. */
  creatingKeyspace: () => Keyspace;
}

const NAME = 'default';
const ATTEMPTS = 5;

export async function serveCluster(request: ClientRequest, deps: ClusterDeps): Promise<Response> {
  if (!(await isSameSecret(request.headers.get('authorization') ?? '', `Bearer ${await operatorToken(deps.rootKey)}`)))
    throw unauthorized(
      'This is not the operator token of this deployment: use the root key that it was deployed with.',
    );
  if (request.method !== 'GET' && request.method !== 'PUT') throw methodNotAllowed();
  const stored = request.method === 'PUT' ? await apply(await readUpdate(request), deps) : (await read(deps))?.stored;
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

async function read({
  keyspace,
  rootKey,
}: ClusterDeps): Promise<{ stored: StoredSettings; revision: Revision } | undefined> {
  const record = (await keyspace().get([SETTINGS_KEY], { type: 'linearizable' }).catch(ifAbsent))?.records[0];
  return record && { stored: await decryptSettings(record.value, rootKey), revision: record.modRevision };
}

/** Idempotent, so that repeating it completes an interrupted creation. */
async function apply(update: ClusterUpdate, deps: ClusterDeps): Promise<StoredSettings> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const existing = await read(deps);
    const before = existing?.stored ?? (await generateSettings(deps.placement));
    const after = {
      ...before,
      settings: { ...(update.replace ? {} : before.settings), ...update.settings },
      adminToken: update.rotateAdminToken ? generateAdminToken() : before.adminToken,
    };
    const config = await validate(after, deps);
    const unchanged = JSON.stringify(existing?.stored) === JSON.stringify(after);
    if (!unchanged && !(await write(after, config, existing?.revision, deps))) continue;
    await bootstrap(config, DEFAULT_TENANT, deps.keyspace(), new Date());
    return after;
  }
  throw tooManyRequests('the settings keep changing, please try again', 1);
}

async function validate(stored: StoredSettings, { placement, rootKey }: ClusterDeps): Promise<Config> {
  const created = JSON.stringify(stored.placement);
  if (created !== JSON.stringify(placement))
    throw conflict(
      CLUSTERS,
      NAME,
      `its replicas cannot be moved; deploy with the placement it was created with, ${created}`,
    );
  if (new TextEncoder().encode(JSON.stringify(stored.settings)).length > MAX_SETTINGS_BYTES)
    throw requestEntityTooLarge(`the settings exceed ${MAX_SETTINGS_BYTES} bytes`);
  if (Number(stored.settings.storageQuotaBytes) > MAX_QUOTA_BYTES)
    throw badRequest('storageQuotaBytes may be at most 8 GiB, because a Durable Object holds 10 GB');
  return configOf(stored, rootKey).catch((error: Error) => {
    throw badRequest(error.message);
  });
}

/** False if the record is no longer at `revision`. */
async function write(
  stored: StoredSettings,
  config: Config,
  revision: Revision | undefined,
  deps: ClusterDeps,
): Promise<boolean> {
  const key = SETTINGS_KEY;
  const value = await encryptSettings(stored, deps.rootKey);
  const result = await deps.creatingKeyspace().propose({
    conditions: [revision === undefined ? { type: 'absent', key } : { type: 'revision', key, revision }],
    operations: [
      { type: 'put', key, value, meta: PLAIN_META },
      { type: 'put', key: STORAGE_LIMITS_KEY, value: encodeStorageLimits(config), meta: PLAIN_META },
    ],
  });
  notePolicyRevision(DEFAULT_TENANT, result.policyRevision);
  return result.ok;
}
