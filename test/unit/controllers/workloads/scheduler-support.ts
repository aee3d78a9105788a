import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { createPod, NODES, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';

export const HOST = 'kubernetes.io/hostname';
export const ZONE = 'topology.kubernetes.io/zone';

interface NodeOptions {
  labels?: Record<string, string>;
  taints?: JsonObject[];
  allocatable?: Record<string, string>;
  unschedulable?: boolean;
}

/** A ready node with 4 CPUs. */
export async function addNode(cluster: Cluster, name: string, options: NodeOptions = {}): Promise<void> {
  const { labels, taints = [], unschedulable = false } = options;
  const allocatable = { cpu: '4', memory: '8Gi', pods: '110', ...options.allocatable };
  await cluster.api.create(NODES, {
    kind: 'Node',
    metadata: { name, labels: { [HOST]: name, ...labels } },
    status: { allocatable, capacity: allocatable, conditions: [{ type: 'Ready', status: 'True' }] },
  });
  // Admission adds a not-ready taint.
  await cluster.api.mergePatch(`${NODES}/${name}`, { spec: { taints, unschedulable } });
}

export const container = (requests: Record<string, string>, more: object = {}) => ({
  name: 'c',
  image: 'i',
  resources: { requests },
  ...more,
});

export const cpu = (amount: string) => ({ containers: [container({ cpu: amount })] });

/** The pod's node, or else why it has none. */
export async function fateOf(cluster: Cluster, name: string): Promise<string | undefined> {
  await cluster.settle();
  const { spec, status } = await cluster.find(`${PODS}/${name}`);
  return spec.nodeName ?? status.conditions?.find(({ type }: JsonObject) => type === 'PodScheduled')?.message;
}

/** Creates a pod, and returns its node, or the reasons without the part about preemption. */
export async function schedule(cluster: Cluster, name: string, spec: object = {}, labels: object = {}) {
  await createPod(cluster, name, spec, { labels });
  return (await fateOf(cluster, name))?.replace(/^0\/\d+ nodes are available: |\. no new claims.*/g, '');
}
