import { EXPOSED, FAILING } from '../../apiserver/resources/workload-triggers/health.ts';
import {
  BUILT_IN_CLUSTERS,
  CLUSTERS_PATH,
  CLUSTERS_PREFIX,
  TENANCY_VERSION,
} from '../../apiserver/tenants/cluster-resource.ts';
import { ifAbsent } from '../../apiserver/tenants/settings.ts';
import type { TenantSource } from '../../apiserver/tenants/settings-source.ts';
import type { Deployment, Tenant, TenantRef } from '../../apiserver/tenants/tenant.ts';
import { shardSize } from '../../keyspace/admin/size.ts';
import type { JsonObject } from '../../machinery/api/object.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import { controllerWork, enqueue } from '../../protocol/services/controller-work.ts';
import { loopsObject } from '../../protocol/services/loops-object.ts';
import { type Keyspace, type Operation, PLAIN_META, type WorkItem } from '../../protocol/storage/keyspace.ts';
import { within } from '../../protocol/within.ts';
import { hex } from '../../util/cache.ts';
import { quotaDefinition } from '../quotas/definition.ts';
import { settingsStatus } from '../settings/status.ts';
import { clusterDefinition, DEFINITION_VERSION } from './definition.ts';
import { callSystem, eachRecord, isConflict, readCluster } from './objects.ts';
import { READY, RECONCILED, readyStatus, updateStatus } from './status.ts';

/** The installed `DEFINITION_VERSION`, which keeps an older release from undoing an upgrade. */
const VERSION_KEY = '/gunwale/management';
/** Of the installed definitions. Both records are written last, so an interrupted installation is repeated. */
const DIGEST_KEY = '/gunwale/management-digest';
const LOOPS_TIMEOUT_MS = 5_000;
const DEFINITIONS = [clusterDefinition, quotaDefinition];

const installed = new WeakSet<Deployment>();
const reported = new WeakSet<TenantSource>();

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Gives `system` the current definitions and the objects of the built-in clusters. Safe to run concurrently. */
export async function installManagement(deployment: Deployment): Promise<void> {
  if (!installed.has(deployment)) await install(deployment);
  const tenant = await deployment.find('default');
  if (tenant === undefined || tenant.source.needsRecord || reported.has(tenant.source)) return;
  reported.add(tenant.source);
  deployment.keep(
    reportDefaultSettings(deployment, tenant).catch((error: unknown) =>
      logPlatformError('reporting the settings of "default"', error),
    ),
  );
}

/** Settings that are not stored change with a restart or a reload, neither of which runs the controller. */
async function reportDefaultSettings(deployment: Deployment, tenant: Tenant): Promise<void> {
  const cluster = await readCluster(deployment.system.keyspace(), 'default');
  if (cluster !== undefined)
    await updateStatus(deployment, cluster, settingsStatus(tenant, await tenant.settings('passive')));
}

async function readInstalled(keyspace: Keyspace) {
  const { records } = await keyspace.get([VERSION_KEY, DIGEST_KEY], { type: 'linearizable' });
  const [version = '0', digest] = records.map((record) => record && new TextDecoder().decode(record.value));
  const wanted = hex(await crypto.subtle.digest('SHA-256', encode(JSON.stringify(DEFINITIONS))));
  return { version, digest, wanted, isCurrent: Number(version) > DEFINITION_VERSION || digest === wanted };
}

export const isInstalled = async (keyspace: Keyspace): Promise<boolean> => (await readInstalled(keyspace)).isCurrent;

async function install(deployment: Deployment): Promise<void> {
  const keyspace = deployment.system.keyspace();
  const { version, digest, wanted, isCurrent } = await readInstalled(keyspace);
  if (!isCurrent) {
    for (const definition of DEFINITIONS) await applyDefinition(deployment, definition);
    await Promise.all(BUILT_IN_CLUSTERS.map((name) => addBuiltIn(deployment, name)));
    // The controller fills in new parts of the status, and opens a usage account for each cluster that has none.
    const work = digest === undefined || Number(version) < DEFINITION_VERSION ? await workForAllClusters(keyspace) : [];
    const operations: Operation[] = [
      { type: 'put', key: VERSION_KEY, value: encode(String(DEFINITION_VERSION)), meta: PLAIN_META },
      { type: 'put', key: DIGEST_KEY, value: encode(wanted), meta: PLAIN_META, work },
    ];
    await keyspace.propose({ conditions: [], operations });
  }
  installed.add(deployment);
}

export async function workForAllClusters(keyspace: Keyspace): Promise<WorkItem[]> {
  const records = await Array.fromAsync(eachRecord(keyspace, { prefix: CLUSTERS_PREFIX, keysOnly: true }));
  return records.map(({ key }) => ({ loop: 'cluster', item: key.slice(CLUSTERS_PREFIX.length) }));
}

async function applyDefinition(deployment: Deployment, definition: JsonObject): Promise<void> {
  const { name } = definition.metadata as JsonObject;
  const path = `/apis/apiextensions.k8s.io/v1/customresourcedefinitions/${name}?fieldManager=gunwale&force=true`;
  await callSystem(deployment, 'PATCH', path, definition, 'application/apply-patch+yaml');
}

/** Also sets the status, because the request that installs may be an operation on this cluster. */
async function addBuiltIn(deployment: Deployment, name: string): Promise<void> {
  const tenant = (await deployment.find(name))!;
  const { ref } = tenant;
  const object = { apiVersion: TENANCY_VERSION, kind: 'Cluster', metadata: { name }, spec: ref.placement };
  await callSystem(deployment, 'POST', CLUSTERS_PATH, object).catch((error: unknown) => {
    if (!isConflict(error)) throw error;
  });
  const cluster = (await readCluster(deployment.system.keyspace(), name))!;
  if (cluster.status?.conditions !== undefined) return;
  const status = { ...(await readyStatus(deployment, cluster, ref)), sizeBytes: await followSize(deployment, ref) };
  await updateStatus(deployment, cluster, status, [READY, RECONCILED]);
  // Workloads may have failed while there was no object to show it.
  const count = enqueue([FAILING, EXPOSED].map((ifTerm) => ({ ...controllerWork('workload-health'), ifTerm })));
  if (name === 'default')
    await within(
      LOOPS_TIMEOUT_MS,
      tenant
        .keyspace()
        .propose({ conditions: [], operations: [count] })
        .catch(ifAbsent),
    ).catch((error: unknown) => logPlatformError('asking for the count of failing workloads', error));
}

/** A built-in cluster runs without its object, so its first control loops report sizes only once they are asked to. */
async function followSize({ env }: Deployment, ref: TenantRef): Promise<number | undefined> {
  const loops = loopsObject(env, ref.uid, 0);
  if (loops === undefined) return undefined;
  const asked = within(LOOPS_TIMEOUT_MS, loops.fetch('http://loops/report-sizes', { method: 'POST' })).catch(
    (error: unknown) => logPlatformError('asking for size reports', error),
  );
  const [size] = await Promise.all([shardSize(env, ref), asked]);
  return size;
}
