/** Simulated nodes that stand in for the source's, so that pods' selectors, tolerations and requests still match. */
import { randomUUID } from 'node:crypto';
import { at, mapOf, objects, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import {
  SIMULATED_LABEL,
  simulatedName,
  simulatedNodeAddress,
  simulatedPodRange,
} from '../../machinery/meta/simulation.ts';

/** These taints report the state of a machine. */
const STATE_TAINT = /^node\.(cloudprovider\.)?kubernetes\.io\//;
/** What a simulated node's pod range has room for. */
const PODS = '250';

export function simulatedNodeFor(
  node: KubeObject,
  index: number,
  families: readonly (4 | 6)[],
  now: string,
): KubeObject {
  const name = simulatedName(index);
  const podCIDRs = families.map((family) => simulatedPodRange(family, index));
  const { capacity, allocatable, nodeInfo, declaredFeatures } = mapOf(node.status);
  return {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: {
      name,
      uid: randomUUID(),
      creationTimestamp: now,
      labels: { 'kubernetes.io/hostname': name, ...node.metadata.labels, [SIMULATED_LABEL]: 'true' },
      annotations: { 'gunwale.dev/source-node': node.metadata.name! },
    },
    spec: {
      podCIDR: podCIDRs[0],
      podCIDRs,
      taints: objects(at(node, 'spec', 'taints')).filter(({ key }) => !STATE_TAINT.test(text(key))),
    },
    status: {
      capacity: { ...mapOf(capacity), pods: PODS },
      allocatable: { ...mapOf(allocatable), pods: PODS },
      conditions: [
        { type: 'Ready', status: 'True', reason: 'KubeletReady', lastHeartbeatTime: now, lastTransitionTime: now },
      ],
      addresses: [
        ...families.map((family) => ({ type: 'InternalIP', address: simulatedNodeAddress(family, index) })),
        { type: 'Hostname', address: name },
      ],
      nodeInfo,
      declaredFeatures,
    },
  };
}
