/** `spec.deletionProtection` against a restore. */

import { GATEWAY_DEFINITIONS } from '../../../apiserver/bootstrap/gateway-definitions.ts';
import { isBuiltIn, isDeletionProtected, protectionRemedy } from '../../../apiserver/tenants/cluster-resource.ts';
import type { Tenant } from '../../../apiserver/tenants/tenant.ts';
import { recordsOf } from '../../../keyspace/shared/pages.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { decodeStored } from '../../../machinery/codec/stored.ts';
import { isSimulated } from '../../../machinery/meta/simulation.ts';
import { type ListRequest, REGISTRY_PREFIX } from '../../../protocol/storage/keyspace.ts';
import type { ManagedCluster } from '../../operations.ts';
import type { Restore } from '../../snapshots/restore-record.ts';
import { readCluster } from '../objects.ts';

/** The field managers of the objects that a new cluster has. */
const BUILT_IN_MANAGERS: ReadonlySet<string | undefined> = new Set([
  'kube-apiserver',
  'kube-controller-manager',
  'api-priority-and-fairness-config-producer-v1',
  'clusterrole-aggregation-controller',
]);

function isServers(object: KubeObject): boolean {
  const { kind, metadata } = object;
  const entries = (metadata.managedFields ?? []).filter(({ subresource }) => subresource !== 'status');
  if (kind === 'Event' || (kind === 'Node' && isSimulated(object))) return true;
  const isInstalled = kind === 'CustomResourceDefinition' && GATEWAY_DEFINITIONS.includes(metadata.name!);
  if (entries.length === 0) return isInstalled || (kind === 'ServiceAccount' && metadata.name === 'default');
  return entries.every(({ manager }) => BUILT_IN_MANAGERS.has(manager));
}

/** Ends at the first object that a client has created or changed. */
async function isUnused(tenant: Tenant): Promise<boolean> {
  const request: ListRequest = { prefix: REGISTRY_PREFIX, limit: 0, consistency: { type: 'linearizable' } };
  for await (const record of recordsOf(tenant.keyspace(), request, { snapshot: false }))
    if (!isServers(decodeStored(record))) return false;
  return true;
}

/**
 * Why the protection rejects this restore now, if it does. It lets a cluster that was created for a snapshot have its first
 * restore, while that would lose nothing. Call it when a restore begins, and again when it commits.
 */
export async function restoreRejection(
  { deployment, cluster: { metadata }, tenant }: ManagedCluster,
  { isClone, previous }: Pick<Restore, 'isClone' | 'previous'>,
): Promise<string | undefined> {
  const cluster = await readCluster(deployment.system.keyspace(), metadata.name);
  if (cluster === undefined || !isDeletionProtected(cluster)) return undefined;
  const isFirst = isClone && previous === undefined && cluster.spec.from === undefined && !isBuiltIn(metadata.name);
  if (isFirst && (await isUnused(tenant))) return undefined;
  return `the cluster has deletion protection, and a restore would replace its objects: ${protectionRemedy(cluster)}`;
}
