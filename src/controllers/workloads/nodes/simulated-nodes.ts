/** Keeps exactly the nodes that `--simulated-nodes` asks for. */

import { familiesOf } from '../../../apiserver/config/fields/pod-ranges.ts';
import { nameOf } from '../../../apiserver/resources/change.ts';
import { isDeleting } from '../../../apiserver/resources/controlled.ts';
import { at, condition } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { isSimulated, simulatedIndex } from '../../../machinery/meta/simulation.ts';
import { controllerWork } from '../../../protocol/controller-work.ts';
import type { Cluster } from '../../cluster.ts';
import { pathOf } from '../../connection.ts';
import { againIn, type Outcome } from '../../outcome.ts';
import { collectPods } from '../../pod-collector.ts';
import { tryWrite, writeAll } from '../../write.ts';
import { isRenewed } from '../standby.ts';
import { healthyConditions, kubeletVersion, simulatedNode } from './node-template.ts';
import { conditionsOf, KUBELET, nodes, stamp, timeOf } from './objects.ts';

/** Only while a real kube-controller-manager runs, which would declare the nodes dead after 50 s. */
const HEARTBEAT_MS = 15_000;

async function reportStatus(cluster: Cluster, node: KubeObject, isMonitored: boolean): Promise<void> {
  const before = conditionsOf(node);
  const ready = condition(before, 'Ready');
  const { now } = cluster;
  const status: JsonObject = {};
  // A condition that a user has set stays, so that failures can be simulated.
  if (ready?.reason === 'NodeStatusUnknown') status.conditions = healthyConditions(before, now);
  else if (isMonitored && now - timeOf(ready?.lastHeartbeatTime) >= HEARTBEAT_MS)
    status.conditions = before.map((one) => ({ ...one, lastHeartbeatTime: stamp(now) }));
  const version = kubeletVersion(cluster.connection.config.kubernetesVersion);
  if (at(node, 'status', 'nodeInfo', 'kubeletVersion') !== version) status.nodeInfo = { kubeletVersion: version };
  if (Object.keys(status).length > 0) await cluster.patch(nodes, node, { status }, 'status');
}

export async function syncSimulatedNodes(cluster: Cluster): Promise<Outcome> {
  const { config } = cluster.connection;
  const isMonitored = config.simulatedNodes > 0 && (await isRenewed(cluster, 'kube-controller-manager'));
  const missing = new Set(Array(config.simulatedNodes).keys());
  const removed: string[] = [];
  const due = isMonitored ? cluster.now + HEARTBEAT_MS : Infinity;
  await cluster.each(nodes, {}, async (node) => {
    const index = simulatedIndex(nameOf(node));
    if (index === undefined) return;
    const isWanted = missing.delete(index);
    if (!isSimulated(node) || isDeleting(node)) return;
    if (!isWanted) removed.push(nameOf(node));
    const write = (): Promise<void> =>
      isWanted ? reportStatus(cluster, node, isMonitored) : cluster.delete(nodes, node);
    await tryWrite(cluster, node, KUBELET, write);
  });
  // These nodes will not come back, so their pods need not wait for the pod collector.
  for (const name of removed) await collectPods(cluster, `orphaned/${name}`);
  await writeAll([...missing], async (index) => {
    const node = simulatedNode(index, familiesOf(config), cluster.now, config.kubernetesVersion);
    await tryWrite(cluster, node, KUBELET, () => cluster.api.create(pathOf(nodes, ''), node));
  });
  if (missing.size > 0 || !isMonitored)
    await cluster.enqueue([controllerWork('simulated-volume'), controllerWork('simulated-load-balancer')]);
  return againIn(due - cluster.now);
}
