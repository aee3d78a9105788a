/** Upper bounds on `spec.limits` that come from a quota or from a copy's source. */
import type { ClusterLimits } from '../../apiserver/tenants/cluster-resource.ts';
import { amountOf, LIMIT_NAMES, limitsOf } from '../../apiserver/tenants/limits.ts';
import type { OwnerQuota } from '../../apiserver/tenants/owner-quota.ts';

export type LimitName = keyof ClusterLimits;

/** The part of `ceiling` that is below the limits in force. */
export function exceeded(limits: ClusterLimits = {}, ceiling: ClusterLimits = {}): ClusterLimits {
  const lower: ClusterLimits = {};
  // One at a time, because the default of `snapshotStorage` follows `storage`.
  for (const name of LIMIT_NAMES)
    if (amountOf(ceiling[name] ?? Infinity) < limitsOf({ limits: { ...limits, ...lower } }, false)[name])
      Object.assign(lower, { [name]: ceiling[name] });
  return lower;
}

export const lowest = (limits: ClusterLimits | undefined, ceiling: ClusterLimits | undefined): ClusterLimits => ({
  ...limits,
  ...exceeded(limits, ceiling),
});

export function quotaTitle({ metadata: { name }, spec: { retainedFrom } }: OwnerQuota): string {
  if (retainedFrom === undefined) return name;
  return `${name} (the operator had suspended or limited the deleted cluster ${retainedFrom.join(', ')}, and can lift this)`;
}
