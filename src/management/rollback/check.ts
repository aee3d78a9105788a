/** Reads what a deployment stores, and applies the table of `releases.ts`. It changes nothing. */

import { EXPOSED } from '../../apiserver/resources/workload-triggers/health.ts';
import { CLUSTERS_PREFIX, type ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { type OwnerQuota, QUOTAS_PREFIX } from '../../apiserver/tenants/owner-quota.ts';
import type { RollbackIssue, RollbackPage } from '../../apiserver/tenants/rollback.ts';
import { ifAbsent, storedFormat } from '../../apiserver/tenants/settings.ts';
import type { Deployment, Tenant } from '../../apiserver/tenants/tenant.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { GATEWAY_GROUP } from '../../machinery/meta/gateway.ts';
import { badRequest } from '../../machinery/status/status.ts';
import { folderShards } from '../../protocol/groups/folder-shards.ts';
import { EVENTS_PREFIX, type Keyspace, SETTINGS_KEY } from '../../protocol/storage/keyspace.ts';
import { clusterKey, eachRecord, publishedTenant, readCluster } from '../lifecycle/objects.ts';
import { refusedIngresses } from './ingresses.ts';
import {
  EARLIER_RELEASES,
  type EarlierRelease,
  type Finding,
  type StoredCluster,
  type StoredDeployment,
} from './releases.ts';

/** Each cluster is read in its own Raft group, and all of a page at once. */
const PAGE_CLUSTERS = 16;

type Checks = Omit<EarlierRelease, 'version'>;

function checksFor(version: string): Checks {
  const rows = EARLIER_RELEASES.slice(0, 1 + EARLIER_RELEASES.findIndex((row) => row.version === version));
  if (rows.length === 0) {
    const known = EARLIER_RELEASES.map((row) => row.version).join(', ');
    throw badRequest(`a rollback to ${JSON.stringify(version)} cannot be checked; the known releases are ${known}`);
  }
  return {
    deployment: rows.flatMap((row) => row.deployment),
    cluster: rows.flatMap((row) => row.cluster),
    quota: rows.flatMap((row) => row.quota),
  };
}

const issuesOf = <T>(subject: string, value: T, checks: ((value: T) => Finding | undefined)[]): RollbackIssue[] =>
  checks.flatMap((check) => check(value) ?? []).map((finding) => ({ ...finding, subject }));

/** `after` is the `continue` of the previous page. Throws 400 for an unknown release. */
export async function checkRollback(
  deployment: Deployment,
  own: StoredDeployment,
  version: string,
  after: string | undefined,
): Promise<RollbackPage> {
  const checks = checksFor(version);
  const system = deployment.system.keyspace();
  const hasSystem = (await deployment.system.settings()) !== undefined;
  const issues: RollbackIssue[] = [];
  if (after === undefined) {
    const object = hasSystem ? await readCluster(system, 'default') : undefined;
    issues.push(...issuesOf('deployment', own, checks.deployment));
    issues.push(...(await checkCluster(deployment, 'default', object, checks)));
    if (!hasSystem) return { issues };
    for await (const record of eachRecord(system, { prefix: QUOTAS_PREFIX })) {
      const quota = decodeStored(record) as unknown as OwnerQuota;
      issues.push(...issuesOf(`quota/${quota.metadata.name}`, quota, checks.quota));
    }
  }
  const { records, more } = await system.list({
    prefix: CLUSTERS_PREFIX,
    after: clusterKey(after ?? ''),
    limit: PAGE_CLUSTERS,
    consistency: { type: 'linearizable' },
  });
  const objects = records.map((record) => decodeStored(record) as unknown as ClusterObject);
  const others = objects.filter(({ metadata }) => metadata.name !== 'default');
  const found = await Promise.all(others.map((one) => checkCluster(deployment, one.metadata.name, one, checks)));
  return { issues: [...issues, ...found.flat()], continue: more ? objects.at(-1)!.metadata.name : undefined };
}

async function checkCluster(
  deployment: Deployment,
  name: string,
  object: ClusterObject | undefined,
  checks: Checks,
): Promise<RollbackIssue[]> {
  const subject = `cluster/${name}`;
  try {
    const tenant = await (object ? publishedTenant(deployment, object) : deployment.find(name));
    return issuesOf(subject, { name, object, ...(await readStored(deployment, tenant)) }, checks.cluster);
  } catch (error) {
    const message = `Its storage cannot be read: ${(error as Error).message}`;
    const remedy = `Try again. If this lasts, "gunwale replicas --cluster ${name}" shows what to recover.`;
    return [{ severity: 'error', reason: 'Unreadable', message, remedy, subject }];
  }
}

/** A cluster that is being created or deleted may have no tenant or storage. */
async function readStored(
  { env }: Deployment,
  tenant: Tenant | undefined,
): Promise<Omit<StoredCluster, 'name' | 'object'>> {
  const [settings, read] = await Promise.all([
    tenant?.settings(),
    tenant?.keyspace().get([SETTINGS_KEY], { type: 'linearizable' }).catch(ifAbsent),
  ]);
  const record = read?.records[0];
  const shards = tenant?.source.shards ?? [];
  const inFolder = shards.length > 0 ? await folderShards(env) : undefined;
  const isStored = tenant !== undefined && record !== undefined;
  const isPublic = isStored && tenant.source.load(tenant.ref, settings).ingress === 'public';
  return {
    settings,
    refusedIngresses: isPublic ? await refusedIngresses(tenant.keyspace()) : [],
    hasEvents: isStored && (await hasAny(tenant.keyspace(), { prefix: EVENTS_PREFIX })),
    hasRoutes:
      isStored &&
      (await hasAny(tenant.keyspace(), { prefix: `/registry/${GATEWAY_GROUP}/httproutes/`, term: EXPOSED })),
    format: record ? storedFormat(record.value) : 0,
    configured: inFolder
      ? { place: 'cluster.json', shards: inFolder }
      : { place: tenant?.source.description ?? '', shards },
  };
}

async function hasAny(keyspace: Keyspace, query: { prefix: string; term?: string }): Promise<boolean> {
  const { records } = await keyspace.list({ ...query, limit: 1, consistency: { type: 'linearizable' } });
  return records.length > 0;
}
