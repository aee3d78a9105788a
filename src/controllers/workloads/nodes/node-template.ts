/** A simulated node as it registers. */

import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { PATCH_VERSIONS, type Release } from '../../../machinery/api/releases.ts';
import {
  SIMULATED_LABEL,
  simulatedName,
  simulatedNodeAddress,
  simulatedPodRange,
} from '../../../machinery/meta/simulation.ts';
import { stamp, withCondition } from './objects.ts';

const ZONES = ['a', 'b', 'c'];
const RESOURCES = { cpu: '32', memory: '256Gi', 'ephemeral-storage': '1Ti', pods: '250' };
/** Pods that need one of these are scheduled or resized only on nodes that declare it. */
const FEATURES = [
  'InPlacePodLevelResourcesVerticalScaling',
  'InPlacePodVerticalScalingInitContainers',
  'RestartAllContainersOnContainerExits',
];
const HEALTHY = [
  ['MemoryPressure', 'False', 'KubeletHasSufficientMemory', 'kubelet has sufficient memory available'],
  ['DiskPressure', 'False', 'KubeletHasNoDiskPressure', 'kubelet has no disk pressure'],
  ['PIDPressure', 'False', 'KubeletHasSufficientPID', 'kubelet has sufficient PID available'],
  ['Ready', 'True', 'KubeletReady', 'the node is simulated and runs no containers'],
] as const;

export const healthyConditions = (before: JsonObject[], now: number): JsonObject[] =>
  HEALTHY.reduce(
    (conditions, [type, status, reason, message]) =>
      withCondition(conditions, { type, status, reason, message, lastHeartbeatTime: stamp(now) }, now),
    before,
  );

const nodeAddresses = (index: number, families: readonly (4 | 6)[]): JsonObject[] => [
  ...families.map((family) => ({ type: 'InternalIP', address: simulatedNodeAddress(family, index) })),
  { type: 'Hostname', address: simulatedName(index) },
];

export const kubeletVersion = (release: Release): string => `v${PATCH_VERSIONS[release]}`;

export function simulatedNode(index: number, families: readonly (4 | 6)[], now: number, release: Release): KubeObject {
  const name = simulatedName(index);
  const podCIDRs = families.map((family) => simulatedPodRange(family, index));
  const labels = {
    [SIMULATED_LABEL]: 'true',
    'kubernetes.io/hostname': name,
    'kubernetes.io/os': 'linux',
    'kubernetes.io/arch': 'amd64',
    'beta.kubernetes.io/os': 'linux',
    'beta.kubernetes.io/arch': 'amd64',
    'topology.kubernetes.io/region': 'simulated',
    'topology.kubernetes.io/zone': `simulated-${ZONES[index % ZONES.length]}`,
  };
  return {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name, labels },
    spec: { podCIDR: podCIDRs[0], podCIDRs },
    status: {
      capacity: RESOURCES,
      allocatable: RESOURCES,
      conditions: healthyConditions([], now),
      addresses: nodeAddresses(index, families),
      declaredFeatures: FEATURES,
      nodeInfo: {
        operatingSystem: 'linux',
        architecture: 'amd64',
        osImage: 'Simulated',
        kernelVersion: 'simulated',
        containerRuntimeVersion: 'simulated://1',
        kubeletVersion: kubeletVersion(release),
      },
    },
  };
}
