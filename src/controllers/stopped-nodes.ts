/**
 * Without the workload controllers nothing plays the simulated nodes, so they and their pods are marked as not ready.
 * The simulated kubelet takes the marks back. Items are empty for all nodes, or `NAMESPACE/POD`.
 */
import { runsWorkloads } from '../apiserver/config/fields/workloads.ts';
import { inNamespace, nameOf } from '../apiserver/resources/change.ts';
import { isReady, nodeNameOf, readinessOf } from '../apiserver/resources/controlled.ts';
import { KUBELET } from '../apiserver/resources/pod-warnings.ts';
import { isStopped, STOPPED_REASON, stoppedAs, stoppedMessage } from '../apiserver/resources/simulation/stopped.ts';
import { condition } from '../machinery/api/fields.ts';
import type { KubeObject } from '../machinery/api/object.ts';
import { isSimulated, SIMULATED_LABEL } from '../machinery/meta/simulation.ts';
import { controllerWork } from '../protocol/services/controller-work.ts';
import type { ControllerClient, Filter } from './runtime/client.ts';
import { readList } from './runtime/views.ts';
import { tryWrite } from './runtime/write.ts';
import { conditionsOf, nodes, withCondition } from './workloads/nodes/objects.ts';
import { pods } from './workloads/pods.ts';

const SIMULATED: Filter = { selector: { labels: [{ op: 'in', key: SIMULATED_LABEL, values: ['true'] }], fields: [] } };

/** After a start, a restore or a change of settings. */
export const findStoppedNodes = (cluster: ControllerClient): Promise<void> =>
  cluster.enqueueFor(nodes, SIMULATED, () => [controllerWork('stopped-nodes')]);

async function stopNode(cluster: ControllerClient, node: KubeObject, message: string): Promise<void> {
  const known = condition(conditionsOf(node), 'Ready');
  // A failure that a user has set must still be there afterwards.
  if (isStopped(node) ? known?.message === message : !['', 'True'].includes(readinessOf(node))) return;
  // With upstream's reason, earlier releases also make the node Ready again.
  const ready = { ...known, type: 'Ready', status: 'Unknown', reason: 'NodeStatusUnknown', message };
  const conditions = withCondition(conditionsOf(node), ready, cluster.now);
  await tryWrite(cluster, node, KUBELET, () => cluster.patch(nodes, node, { status: { conditions } }, 'status'));
}

async function stopPod(cluster: ControllerClient, item: string): Promise<void> {
  const pod = await cluster.getItem(pods, item);
  const node = pod && isReady(pod) ? await cluster.get(nodes, '', nodeNameOf(pod)) : undefined;
  if (pod === undefined || node === undefined || !isSimulated(node)) return;
  const message = `the simulated node ${nameOf(node)} is stopped`;
  const ready = { ...condition(conditionsOf(pod), 'Ready'), status: 'False', reason: STOPPED_REASON, message };
  const conditions = withCondition(conditionsOf(pod), ready, cluster.now);
  await tryWrite(cluster, pod, KUBELET, () => cluster.patch(pods, pod, { status: { conditions } }, 'status'));
}

export async function markStoppedNodes(cluster: ControllerClient, item: string): Promise<void> {
  if (runsWorkloads(cluster.connection.config)) return;
  if (item !== '') return stopPod(cluster, item);
  const all = await readList(cluster, {
    name: 'stopped-nodes',
    resource: nodes,
    filter: SIMULATED,
    summarize: stoppedAs,
  });
  const message = stoppedMessage(all);
  for (const { name } of all) {
    const node = await cluster.get(nodes, '', name);
    if (node !== undefined && isSimulated(node)) await stopNode(cluster, node, message);
  }
  for (const { name } of all)
    await cluster.enqueueFor(pods, { term: `node:${name}` }, (pod) =>
      isReady(pod) ? [controllerWork('stopped-nodes', inNamespace(pod))] : [],
    );
}
