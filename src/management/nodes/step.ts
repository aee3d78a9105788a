/** The Cluster controller's part in `spec.nodes`. Hosts start the nodes, and report on them. */

import { Tunnels } from '../../apiserver/nodes/tunnel.ts';
import { conditionOf, NODES_READY } from '../../apiserver/tenants/conditions.ts';
import { containerNodeName, isContainerNode } from '../../machinery/meta/container-nodes.ts';
import { wakeLocalHost } from '../../protocol/services/node-host.ts';
import { SupersededError } from '../../protocol/storage/operation-record.ts';
import { revokeCredentials } from '../credentials/store.ts';
import type { Condition } from '../lifecycle/status.ts';
import type { ManagedCluster, ReconcileStep } from '../operations.ts';
import { callTenant, readObject } from '../tenant-api.ts';
import { nodesCondition } from './conditions.ts';
import { localHostRemedy, nodesAskedBy } from './placement.ts';
import { hasHadNodes, revokeOrphans } from './revocation.ts';

const NO_HOST = 'no node host that serves this cluster has room for its nodes: see "gunwale node host"';

/** The credential goes first, so that the kubelet cannot register again. */
async function removeNode({ deployment, tenant }: ManagedCluster, name: string): Promise<void> {
  const path = `/api/v1/nodes/${name}`;
  const node = await readObject(tenant, path);
  if (node !== undefined && !isContainerNode(node)) return;
  const tunnels = new Tunnels(deployment.env, tenant.ref.uid);
  await revokeCredentials(tenant, (holder) => (holder.node ?? holder.join?.node) === name, deployment.now(), tunnels);
  if (node !== undefined) await callTenant(tenant, 'DELETE', path);
}

/** Nothing once a host has the cluster, or has said why it cannot take it. */
function conditionsOf({ cluster }: ManagedCluster): Condition[] {
  const { metadata, spec, status } = cluster;
  if (!spec.nodes) return [nodesCondition('NoNodes')];
  if (spec.suspended) return [nodesCondition('Suspended')];
  const user = nodesAskedBy(cluster);
  if (user !== undefined && status?.nodeHost === undefined) {
    const why = `The server's machine does not run nodes that ${JSON.stringify(user)} asked for`;
    return [nodesCondition('NoHost', `${NO_HOST}. ${why}. ${localHostRemedy(metadata.name)}`)];
  }
  const isReported = conditionOf(cluster, NODES_READY)?.observedGeneration === metadata.generation;
  return status?.nodeHost !== undefined || isReported ? [] : [nodesCondition('NoHost', NO_HOST)];
}

const applyNodes: ReconcileStep = async (managed) => {
  const { spec, status } = managed.cluster;
  const [wanted, applied] = [spec.nodes ?? 0, status?.nodes ?? 0];
  if (wanted === 0 && applied === 0) return {};
  if (wanted > 0) await wakeLocalHost(managed.deployment.env);
  // A suspended cluster's objects are removed when it resumes.
  if (!spec.suspended)
    for (let number = applied; number > wanted; number--) await removeNode(managed, containerNodeName(number));
  const nodes = spec.suspended ? Math.max(applied, wanted) : wanted;
  return {
    status: { nodes: nodes || undefined, ...(wanted === 0 && { nodeHost: undefined }) },
    conditions: conditionsOf(managed),
  };
};

/** A tunnel that cannot be closed does not hold up the nodes of another host. */
export const reconcileNodes: ReconcileStep = async (managed) => {
  let failure: { error: string } | undefined;
  try {
    if (hasHadNodes(managed.cluster) && !managed.isNew) await revokeOrphans(managed, 'passive');
  } catch (error) {
    if (error instanceof SupersededError) throw error;
    failure = { error: (error as Error).message };
  }
  return { ...(await applyNodes(managed)), ...failure };
};
