/** Marks the pods of an Unknown node as not ready, each in an item of its own. */

import { inNamespace, nameOf } from '../../../apiserver/resources/change.ts';
import { nodeNameOf, readinessOf } from '../../../apiserver/resources/controlled.ts';
import { condition } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { warn } from '../../runtime/events.ts';
import type { Outcome } from '../../runtime/outcome.ts';
import { readView } from '../../runtime/views.ts';
import { tryWrite } from '../../runtime/write.ts';
import { pods } from '../pods.ts';
import { heartbeatOf } from './heartbeats.ts';
import { NODE_CONTROLLER as component, conditionsOf, nodes, withCondition } from './objects.ts';

const needsMark = (pod: KubeObject): boolean => !['', 'False'].includes(readinessOf(pod));

export async function queueReadyPods(cluster: ControllerClient, node: KubeObject): Promise<void> {
  if (readinessOf(node) !== 'Unknown') return;
  const heartbeat = await heartbeatOf(cluster, node);
  const ready = await readView(cluster, {
    name: 'ready-pods',
    resource: pods,
    filter: { term: `node:${nameOf(node)}` },
    summarize: (pod) => (needsMark(pod) ? inNamespace(pod) : undefined),
  });
  const work = [...ready.values()].map((pod) => controllerWork('pod-readiness', `${pod}/${heartbeat}`));
  await cluster.enqueue(work);
}

/** Items are `NAMESPACE/NAME/HEARTBEAT`. After a later heartbeat, the kubelet reports on its pods again. */
export async function markPodNotReady(cluster: ControllerClient, item: string): Promise<Outcome> {
  const [namespace = '', name = '', heartbeat] = item.split('/');
  const pod = await cluster.get(pods, namespace, name);
  if (pod === undefined || !needsMark(pod)) return 'done';
  const node = await cluster.get(nodes, '', nodeNameOf(pod));
  if (node === undefined || readinessOf(node) !== 'Unknown' || (await heartbeatOf(cluster, node)) !== heartbeat)
    return 'done';
  const ready = { ...condition(conditionsOf(pod), 'Ready'), status: 'False' };
  const conditions = withCondition(conditionsOf(pod), ready, cluster.now);
  await tryWrite(cluster, pod, component, async () => {
    await cluster.patch(pods, pod, { status: { conditions } }, 'status');
    await warn(cluster, pod, { component, reason: 'NodeNotReady', message: 'Node is not ready' });
  });
  return 'done';
}
