/** Compares a write of a Cluster with its owner's quotas. */
import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { formatBytes } from '../../apiserver/tenants/limits.ts';
import { DEFAULT_CREATIONS_PER_DAY, formatLimits, type OwnerQuota } from '../../apiserver/tenants/owner-quota.ts';
import { type Amounts, DIMENSIONS, type Dimension, limitOf } from './amounts.ts';
import { exceeded, quotaTitle } from './ceilings.ts';
import { nameViolations, type Owner } from './names.ts';

const BUILT_IN = { metadata: { name: 'built-in' }, spec: { creationsPerDay: DEFAULT_CREATIONS_PER_DAY } } as OwnerQuota;

export interface Growth {
  cluster: ClusterObject;
  owner: Owner;
  /** What the cluster took of this owner's quota before the write, and takes after it. */
  before: Amounts;
  after: Amounts;
}

export const growing = ({ before, after }: Growth): Dimension[] =>
  DIMENSIONS.filter((name) => after[name] > before[name]);

/** The strictest of the owner's own quotas that set this limit, else the default. */
export function bindingQuota(quotas: OwnerQuota[], dimension: Dimension): OwnerQuota | undefined {
  const setting = [...quotas, BUILT_IN].filter(({ spec }) => spec[dimension] !== undefined);
  const own = setting.filter(({ spec }) => spec.owner !== undefined);
  return own.sort((a, b) => limitOf(a.spec, dimension)! - limitOf(b.spec, dimension)!)[0] ?? setting[0];
}

function excess({ cluster, before, after }: Growth, others: Amounts, quota: OwnerQuota, name: Dimension): string[] {
  if (others[name] + after[name] <= limitOf(quota.spec, name)!) return [];
  const show = name === 'storage' ? formatBytes : String;
  const use =
    name === 'maxTTL'
      ? `ttl=${cluster.spec.ttl ?? 'none'}`
      : `${name}=${show(after[name] - before[name])}, used: ${name}=${show(others[name] + before[name])}`;
  return [`exceeded quota: ${quotaTitle(quota)}, requested: ${use}, limited: ${name}=${quota.spec[name]}`];
}

/** `others` is what the owner uses beside this cluster. */
export function violations(growth: Growth, others: Amounts, quotas: OwnerQuota[]): string[] {
  const { cluster, owner, after } = growth;
  const dimensions = growing(growth);
  const reasons = dimensions.flatMap((dimension) => {
    const quota = bindingQuota(quotas, dimension);
    return quota === undefined ? [] : excess(growth, others, quota, dimension);
  });
  if (dimensions.includes('clusters')) reasons.push(...nameViolations(cluster.metadata.name, owner, quotas));
  for (const quota of after.creationsPerDay > 0 ? quotas : []) {
    const ceiling = formatLimits(exceeded(cluster.spec.limits, quota.spec.limits));
    if (ceiling !== '') reasons.push(`exceeded quota: ${quotaTitle(quota)}, limited: spec.limits of ${ceiling}`);
  }
  return reasons;
}

/** The verb `escalate` is bound neither by a retained quota nor by what applies only to an owner's own creations. */
export const violationsWithEscalate: typeof violations = (growth, others, quotas) =>
  violations(
    { ...growth, after: { ...growth.after, creationsPerDay: 0 } },
    others,
    quotas.filter(({ spec }) => spec.retainedFrom === undefined),
  );
