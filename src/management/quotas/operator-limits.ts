/** Tells the limits that the operator has lowered from those that the owner chose, and passes them on to new clusters. */

import { isSuperuser } from '../../apiserver/authz/index.ts';
import type { RequestContext } from '../../apiserver/context/context.ts';
import {
  CLUSTERS_PATH,
  type ClusterLimits,
  type ClusterObject,
  isBuiltIn,
  OWNER_ANNOTATION,
  OWNER_LABEL,
  TENANCY_GROUP,
} from '../../apiserver/tenants/cluster-resource.ts';
import { formatBytes, LIMIT_NAMES, limitsOf } from '../../apiserver/tenants/limits.ts';
import { formatLimits, type OwnerQuota, QUOTAS_PREFIX } from '../../apiserver/tenants/owner-quota.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import { isObject } from '../../machinery/api/object.ts';
import { isServer } from '../lifecycle/guards/owners.ts';
import { mayEscalate, requireEscalate } from '../lifecycle/guards/privileges.ts';
import { differs } from '../lifecycle/guards/validation.ts';
import { callSystem } from '../lifecycle/objects.ts';
import { exceeded, type LimitName, lowest, quotaTitle } from './ceilings.ts';
import { ownedBy } from './records.ts';

/** Names in `spec.limits`, separated by commas. Only the server sets it. */
export const OPERATOR_LIMITS: string = `${TENANCY_GROUP}/operator-limits`;

export const markedLimits = (cluster: ClusterObject | undefined): LimitName[] =>
  LIMIT_NAMES.filter((name) => cluster?.metadata.annotations?.[OPERATOR_LIMITS]?.split(',').includes(name));

export function operatorLimits(cluster: ClusterObject): ClusterLimits {
  const { spec } = cluster;
  // An owner can replace this one by a lower default.
  const limits = { snapshotStorage: formatBytes(limitsOf(spec, false).snapshotStorage), ...spec.limits };
  return exceeded({}, Object.fromEntries(markedLimits(cluster).map((name) => [name, limits[name]])));
}

export const haveSameOwner = (a: ClusterObject, b: ClusterObject): boolean =>
  a.metadata.labels?.[OWNER_LABEL] === b.metadata.labels?.[OWNER_LABEL];

/** Lowers a copy's limits to the ceiling, and marks the `inherited` ones as the operator's. Returns the lowered ones. */
export async function imposeLimits(
  deployment: Deployment,
  cluster: ClusterObject,
  ceiling: ClusterLimits,
  inherited: string[],
): Promise<string> {
  const { name, uid } = cluster.metadata;
  const limits = exceeded(cluster.spec.limits, ceiling);
  const [lowered, marked] = [formatLimits(limits), markedLimits(cluster)];
  const names = new Set([...marked, ...inherited]);
  if (lowered === '' && names.size === marked.length) return '';
  await callSystem(deployment, 'PATCH', `${CLUSTERS_PATH}/${name}`, {
    metadata: { uid, annotations: { [OPERATOR_LIMITS]: [...names].join() || null } },
    ...(lowered !== '' && { spec: { limits } }),
  });
  return lowered;
}

const isWellTyped = (limits: unknown = {}): boolean =>
  isObject(limits) && Object.values(limits).every((value) => typeof value === 'string' || typeof value === 'number');

/** `cluster` has annotations, and its schema has not been checked yet. `source` is that of a new clone. */
export async function admitLimits(
  ctx: RequestContext,
  cluster: ClusterObject,
  old: ClusterObject | undefined,
  source: ClusterObject | undefined,
): Promise<void> {
  if (isServer(ctx.user) || isBuiltIn(cluster.metadata.name)) return;
  let names: string[] = markedLimits(old);
  if (isWellTyped(cluster.spec.limits)) {
    const inherited = old === undefined && !isSuperuser(ctx.user) ? await inheritLimits(ctx, cluster, source) : [];
    names = [...inherited, ...(await loweredByOperator(ctx, cluster, old))];
  }
  const annotations = cluster.metadata.annotations!;
  if (names.length === 0) delete annotations[OPERATOR_LIMITS];
  else annotations[OPERATOR_LIMITS] = LIMIT_NAMES.filter((name) => names.includes(name)).join();
}

async function loweredByOperator(
  ctx: RequestContext,
  cluster: ClusterObject,
  old: ClusterObject | undefined,
): Promise<string[]> {
  const isCallers = (each: ClusterObject | undefined): boolean =>
    each?.metadata.annotations?.[OWNER_ANNOTATION] === ctx.user.name;
  // Whoever gives their own cluster away has set all of its limits.
  const [before, after] = [isCallers(old) ? undefined : old?.spec.limits, cluster.spec.limits];
  const marked = markedLimits(old);
  if (isCallers(cluster) || !differs(before, after) || !(await mayEscalate(ctx, cluster.metadata.name))) return marked;
  const belowDefault = exceeded({}, after);
  return [...marked, ...Object.keys(exceeded(before, after))].filter((name) => name in belowDefault);
}

/** Returns the limits to mark. A quota's are not, so that lifting the quota is final. */
async function inheritLimits(
  ctx: RequestContext,
  cluster: ClusterObject,
  source: ClusterObject | undefined,
): Promise<string[]> {
  const { metadata, spec } = cluster;
  const copied = source !== undefined && haveSameOwner(source, cluster) ? operatorLimits(source) : {};
  const ceilings = new Map([[`the operator's limits on cluster ${spec.from}`, copied]]);
  for await (const quota of ownedBy<OwnerQuota>(ctx.keyspace, QUOTAS_PREFIX, [metadata.labels![OWNER_LABEL]!]))
    ceilings.set(`quota ${quotaTitle(quota)}`, quota.spec.limits ?? {});
  const requested = spec.limits ?? {};
  for (const [origin, ceiling] of ceilings) {
    const lower = exceeded(spec.limits, ceiling);
    const names = Object.keys(lower);
    if (names.length === 0) continue;
    if (await mayEscalate(ctx, metadata.name)) return [];
    if (names.some((name) => name in requested))
      await requireEscalate(ctx, metadata.name, `exceeding ${formatLimits(lower)} from ${origin}`);
    spec.limits = lowest(spec.limits, lower);
    ctx.warnings.push(`spec.limits has ${formatLimits(lower)} from ${origin}`);
  }
  return Object.keys(copied);
}
