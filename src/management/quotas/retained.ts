/** The operator's suspension and limits outlast a cluster that the operator did not delete, as one quota of its owner. */

import type { Attributes } from '../../apiserver/context/context.ts';
import {
  CLUSTER_NAME,
  CLUSTER_RESOURCE,
  type ClusterObject,
  OWNER_ANNOTATION,
  OWNER_LABEL,
  SUSPENDED_BY_ANNOTATION,
  TENANCY_VERSION,
} from '../../apiserver/tenants/cluster-resource.ts';
import {
  MAX_RETAINED_NAMES,
  type OwnerQuota,
  type OwnerQuotaSpec,
  QUOTAS_PATH,
  QUOTAS_PREFIX,
} from '../../apiserver/tenants/owner-quota.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { forbidden, tooManyRequests } from '../../machinery/status/status.ts';
import { isServer } from '../lifecycle/guards/owners.ts';
import { mayEscalate } from '../lifecycle/guards/privileges.ts';
import { installManagement } from '../lifecycle/install.ts';
import { callSystem, isConflict, readCluster } from '../lifecycle/objects.ts';
import type { SubresourceRequest } from '../operations.ts';
import { lowest } from './ceilings.ts';
import { haveSameOwner, imposeLimits, operatorLimits } from './operator-limits.ts';

const ATTEMPTS = 32;

type Restrictions = Pick<OwnerQuotaSpec, 'clusters' | 'limits'>;

const quotaName = ({ metadata }: ClusterObject): string => `retained-${metadata.labels![OWNER_LABEL]!.slice(0, 16)}`;

function restrictionsOf(cluster: ClusterObject): Restrictions | undefined {
  const { [OWNER_ANNOTATION]: owner, [SUSPENDED_BY_ANNOTATION]: by = owner } = cluster.metadata.annotations ?? {};
  const limits = operatorLimits(cluster);
  if (!owner || (by === owner && Object.keys(limits).length === 0)) return undefined;
  return { ...(by !== owner && { clusters: 0 }), limits };
}

async function readRetained({ system }: Deployment, cluster: ClusterObject): Promise<OwnerQuota | undefined> {
  const [record] = (await system.keyspace().get([QUOTAS_PREFIX + quotaName(cluster)], { type: 'linearizable' }))
    .records;
  return record && (decodeStored(record) as unknown as OwnerQuota);
}

/** Runs before the deletion commits, so that no creation can come between. The server deletes for a TTL or an owner reference. */
export async function retainRestrictions({ ctx, old, dryRun }: Attributes, deployment: Deployment): Promise<void> {
  const cluster = old as unknown as ClusterObject;
  const { name, deletionTimestamp } = cluster.metadata;
  const restrictions = restrictionsOf(cluster);
  if (dryRun || deletionTimestamp !== undefined || restrictions === undefined) return;
  if (!isServer(ctx.user) && (await mayEscalate(ctx, name))) return;
  // A TTL can end before any request has upgraded the definition.
  await installManagement(deployment);
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    try {
      return await addToQuota(deployment, cluster, restrictions);
    } catch (error) {
      if (!isConflict(error)) throw error;
    }
  }
  throw tooManyRequests(`quota ${quotaName(cluster)} keeps changing, please try again`, 1);
}

async function addToQuota(deployment: Deployment, cluster: ClusterObject, restrictions: Restrictions): Promise<void> {
  const { name, annotations } = cluster.metadata;
  const stored = await readRetained(deployment, cluster);
  const spec: OwnerQuotaSpec = {
    ...stored?.spec,
    ...restrictions,
    owner: annotations![OWNER_ANNOTATION],
    limits: lowest(stored?.spec.limits, restrictions.limits),
    retainedFrom: [...new Set([...(stored?.spec.retainedFrom ?? []), name])].slice(0, MAX_RETAINED_NAMES),
  };
  const metadata = stored?.metadata ?? { name: quotaName(cluster) };
  const quota: OwnerQuota = { apiVersion: TENANCY_VERSION, kind: 'OwnerQuota', metadata, spec };
  await callSystem(
    deployment,
    stored ? 'PUT' : 'POST',
    stored ? `${QUOTAS_PATH}/${metadata.name}` : QUOTAS_PATH,
    quota,
  );
}

/** Treats the restore of another cluster's snapshot like a clone of it. Returns a notice if that lowers limits. */
export async function restrictRestore(request: SubresourceRequest, from: string): Promise<string | undefined> {
  const { deployment, cluster } = request;
  const { name, labels } = cluster.metadata;
  if (from === name || !CLUSTER_NAME.test(from) || labels?.[OWNER_LABEL] === undefined) return undefined;
  if (await request.mayEscalate()) return undefined;
  const source = await readCluster(deployment.system.keyspace(), from);
  const live = source !== undefined && haveSameOwner(source, cluster) ? restrictionsOf(source) : undefined;
  const quota = await readRetained(deployment, cluster);
  const retained = quota?.spec.retainedFrom?.includes(from) ? quota.spec : undefined;
  if (live?.clusters === 0 || retained?.clusters === 0)
    throw forbidden(
      CLUSTER_RESOURCE,
      name,
      `the operator suspended cluster ${from}: restoring its snapshot requires the verb "escalate"`,
    );
  const ceiling = lowest(live?.limits, retained?.limits);
  const lowered = await imposeLimits(deployment, cluster, ceiling, Object.keys(live?.limits ?? {}));
  return lowered === '' ? undefined : `spec.limits now has ${lowered} from the operator's limits on cluster ${from}`;
}
