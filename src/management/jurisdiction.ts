/**
 * Keeps a cluster's data within its jurisdiction. A jurisdiction binds only the Durable Objects that were created with it,
 * while `system` and the snapshot bucket are in that of the deployment.
 */

import type { ClusterSpec } from '../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../apiserver/tenants/tenant.ts';
import type { Placement } from '../protocol/groups/placement.ts';

type Jurisdiction = Placement['jurisdiction'];

/** Whether data would leave its jurisdiction. Under `gunwale start` everything is on one machine. */
const leaves = ({ env }: Deployment, from: Jurisdiction, to: Jurisdiction): boolean =>
  from !== undefined && from !== to && env.GUNWALE_SYSTEM === undefined;

/** Whether the deployment's own objects and bucket are outside the cluster's jurisdiction. */
export const isApart = (deployment: Deployment, { jurisdiction }: ClusterSpec): boolean =>
  leaves(deployment, jurisdiction, deployment.placement.jurisdiction);

/** Why a cluster can have no scheduled snapshots. */
export function scheduleRefusal(deployment: Deployment, spec: ClusterSpec): string | undefined {
  if (!isApart(deployment, spec)) return undefined;
  return (
    `the deployment's snapshot bucket is outside the cluster's jurisdiction "${spec.jurisdiction}": ` +
    'run "gunwale snapshot save" on a machine of your choice instead of a schedule, ' +
    `or use a deployment that was created with --jurisdiction ${spec.jurisdiction}`
  );
}

/** Why a cluster in jurisdiction `source` cannot be cloned into one in `target`. */
export function cloneRefusal(deployment: Deployment, source: Jurisdiction, target: Jurisdiction): string | undefined {
  if (!leaves(deployment, source, target)) return undefined;
  return (
    `a clone must stay in its source's jurisdiction "${source}": create it there, ` +
    'or move the data yourself with "gunwale snapshot save" and "gunwale cluster create --from-snapshot"'
  );
}
