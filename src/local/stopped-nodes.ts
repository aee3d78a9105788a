import { remedyFor, stoppedAs } from '../apiserver/resources/simulation/stopped.ts';
import type { KubeObject } from '../machinery/api/object.ts';
import { SIMULATED_LABEL } from '../machinery/meta/simulation.ts';
import type { LocalCluster } from './cluster.ts';

/** For a start without workload controllers. Undefined if the data has no simulated nodes. */
export async function stoppedNodesHint(cluster: Pick<LocalCluster, 'get'>): Promise<string | undefined> {
  // It fails while workerd restarts, and the nodes' conditions say the same.
  const list = await cluster.get(`/api/v1/nodes?labelSelector=${SIMULATED_LABEL}%3Dtrue`).catch(() => undefined);
  const nodes = (list as { items?: KubeObject[] } | undefined)?.items?.map(stoppedAs) ?? [];
  if (nodes.length === 0) return undefined;
  const subject = nodes.length === 1 ? '1 simulated node is' : `${nodes.length} simulated nodes are`;
  return `${subject} stopped, so no pod there starts or is Ready. To resume, start with ${remedyFor(nodes).flag}.`;
}
