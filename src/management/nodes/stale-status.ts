/** A Node keeps the status of its last container, so it would be Ready long before its next one is. */
import { isReady } from '../../apiserver/resources/controlled.ts';
import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { CONTAINER_NODE_LABEL } from '../../machinery/meta/container-nodes.ts';
import { publishedTenant } from '../lifecycle/objects.ts';
import { callTenant } from '../tenant-api.ts';

/** For a cluster whose nodes are all about to start. The node lifecycle controller would say the same a minute later. */
export async function markNodesStopped(deployment: Deployment, cluster: ClusterObject): Promise<void> {
  const tenant = await publishedTenant(deployment, cluster, 'asLastRead');
  if (tenant === undefined) return;
  const { items } = await callTenant<{ items: KubeObject[] }>(
    tenant,
    'GET',
    `/api/v1/nodes?labelSelector=${CONTAINER_NODE_LABEL}`,
  );
  const condition = {
    type: 'Ready',
    status: 'Unknown',
    reason: 'NodeStatusUnknown',
    message: "The node's container has not started yet.",
    lastTransitionTime: deployment.now().toISOString(),
  };
  const mark = ({ metadata: { name } }: KubeObject): Promise<unknown> =>
    callTenant(
      tenant,
      'PATCH',
      `/api/v1/nodes/${name}/status`,
      { status: { conditions: [condition] } },
      'application/strategic-merge-patch+json',
    );
  await Promise.all(items.filter(isReady).map(mark));
}
