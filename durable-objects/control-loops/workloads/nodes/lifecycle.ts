/** The node lifecycle controller. */
import { condition } from '../../../../src/api/fields.ts';
import type { KubeObject } from '../../../../src/api/object.ts';
import { nameOf } from '../../../../src/resources/change.ts';
import { readinessOf } from '../../../../src/resources/controlled.ts';
import { betaLabelsDue, withConditionTaints } from '../../../../src/resources/node-conditions.ts';
import type { Cluster } from '../../cluster.ts';
import { inform, warn } from '../../events.ts';
import { againIn, type Outcome } from '../../outcome.ts';
import { pods } from '../pods.ts';
import { NODE_CONTROLLER as component, monitorNodes } from './monitor.ts';
import { attempt, conditionsOf, nodes, stamp, withCondition } from './objects.ts';

async function updateTaintsAndLabels(cluster: Cluster, node: KubeObject): Promise<void> {
  const [taints, labels] = [withConditionTaints(node, stamp(cluster.now)), betaLabelsDue(node)];
  const patch = {
    ...(taints && { spec: { taints } }),
    ...(Object.keys(labels).length > 0 && { metadata: { labels } }),
  };
  if (Object.keys(patch).length > 0) await cluster.patch(nodes, node, patch);
}

async function markNotReady(cluster: Cluster, pod: KubeObject): Promise<void> {
  const ready = condition(conditionsOf(pod), 'Ready');
  if (ready === undefined || ready.status === 'False') return;
  const conditions = withCondition(conditionsOf(pod), { ...ready, status: 'False' }, cluster.now);
  await cluster.patch(pods, pod, { status: { conditions } }, 'status');
  await warn(cluster, pod, { component, reason: 'NodeNotReady', message: 'Node is not ready' });
}

async function syncNode(cluster: Cluster, node: KubeObject): Promise<Outcome> {
  let due = await attempt(cluster, node, component, () => updateTaintsAndLabels(cluster, node));
  if (readinessOf(node) === 'Unknown')
    await cluster.each(pods, { term: `node:${nameOf(node)}` }, async (pod) => {
      due = Math.min(due, await attempt(cluster, pod, component, () => markNotReady(cluster, pod)));
    });
  return againIn(due - cluster.now);
}

/** Items are `monitor`, `overdue`, `node/NAME`, `registered/NAME` and `removed/NAME/UID`. */
export async function syncNodeLifecycle(cluster: Cluster, item: string): Promise<Outcome> {
  const [task, name = '', uid = ''] = item.split('/');
  if (task === 'monitor' || task === 'overdue') return monitorNodes(cluster, task === 'overdue');
  const announce = (node: KubeObject, reason: string, what: string): Promise<void> =>
    inform(cluster, node, { component, reason, message: `Node ${name} event: ${what}` });
  if (task === 'removed') {
    const node = { apiVersion: 'v1', kind: 'Node', metadata: { name, uid } };
    await announce(node, 'RemovingNode', `Removing Node ${name} from Controller`);
    return 'done';
  }
  const node = await cluster.get(nodes, '', name);
  if (node === undefined) return 'done';
  if (task === 'node') return syncNode(cluster, node);
  await announce(node, 'RegisteredNode', `Registered Node ${name} in Controller`);
  return 'done';
}
