/** The node lifecycle controller. */

import { nameOf } from '../../../apiserver/resources/change.ts';
import { readinessOf } from '../../../apiserver/resources/controlled.ts';
import { betaLabelsDue, withConditionTaints } from '../../../apiserver/resources/node-conditions.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { inform } from '../../runtime/events.ts';
import type { Outcome } from '../../runtime/outcome.ts';
import { tryWrite } from '../../runtime/write.ts';
import { isHeld } from '../standby.ts';
import { healthOf, taintFor, unknownConditions, withHealthTaint } from './health.ts';
import { heartbeatOf } from './heartbeats.ts';
import { monitorNodes, readPlan } from './monitor.ts';
import { NODE_CONTROLLER as component, nodes, stamp } from './objects.ts';
import { queueReadyPods } from './pod-readiness.ts';

const MONITOR = controllerWork('node-lifecycle', 'monitor');

async function markIfSilent(cluster: ControllerClient, node: KubeObject): Promise<void> {
  const { silent = [] } = (await readPlan(cluster)) ?? {};
  if (silent.length === 0 || readinessOf(node) === 'Unknown') return;
  // A heartbeat wakes nothing, and the monitor has stopped if this was the last live node.
  if (!silent.includes(await heartbeatOf(cluster, node))) return cluster.enqueue([MONITOR]);
  await cluster.patch(nodes, node, { status: { conditions: unknownConditions(node, cluster.now) } }, 'status');
  if (readinessOf(node) !== 'True') return;
  const message = `Node ${nameOf(node)} status is now: NodeNotReady`;
  await inform(cluster, node, { component, reason: 'NodeNotReady', message });
}

async function updateTaintsAndLabels(cluster: ControllerClient, node: KubeObject): Promise<void> {
  const [taints, labels] = [withConditionTaints(node, stamp(cluster.now)), betaLabelsDue(node)];
  const patch = {
    ...(taints && { spec: { taints } }),
    ...(Object.keys(labels).length > 0 && { metadata: { labels } }),
  };
  if (Object.keys(patch).length > 0) await cluster.patch(nodes, node, patch);
}

async function updateHealthTaint(cluster: ControllerClient, node: KubeObject): Promise<void> {
  const key = (await readPlan(cluster))?.changes.find(([name]) => name === nameOf(node))?.[1];
  const { readiness, taints } = healthOf(node);
  if (key === undefined || taints.join() === key || (key !== '' && key !== taintFor(readiness))) return;
  await cluster.patch(nodes, node, { spec: { taints: withHealthTaint(node, key, cluster.now) } });
}

/** Each step reads the node again, since the previous one may have changed it or taken long. */
async function syncNode(cluster: ControllerClient, name: string): Promise<Outcome> {
  for (const step of [markIfSilent, queueReadyPods, updateTaintsAndLabels, updateHealthTaint]) {
    const node = await cluster.get(nodes, '', name);
    if (node === undefined) return 'done';
    await tryWrite(cluster, node, component, () => step(cluster, node));
  }
  return 'done';
}

/** Items are `monitor`, `node/NAME`, `registered/NAME` and `removed/NAME/UID`, and `overdue` from an earlier release. */
export async function syncNodeLifecycle(cluster: ControllerClient, item: string): Promise<Outcome> {
  const [task, name = '', uid = ''] = item.split('/');
  if (task === 'monitor') return monitorNodes(cluster);
  if (await isHeld(cluster, 'kube-controller-manager')) return 'done';
  if (task === 'node') return syncNode(cluster, name);
  const announce = (node: KubeObject, reason: string, what: string): Promise<void> =>
    inform(cluster, node, { component, reason, message: `Node ${name} event: ${what}` });
  if (task === 'overdue') await cluster.enqueue([MONITOR]);
  else if (task === 'removed') {
    const node = { apiVersion: 'v1', kind: 'Node', metadata: { name, uid } };
    await announce(node, 'RemovingNode', `Removing Node ${name} from Controller`);
  } else {
    const node = await cluster.get(nodes, '', name);
    if (node !== undefined) await announce(node, 'RegisteredNode', `Registered Node ${name} in Controller`);
  }
  return 'done';
}
