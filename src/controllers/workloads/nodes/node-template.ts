/** A simulated node as it registers. */

import { familiesOf } from '../../../apiserver/config/fields/pod-ranges.ts';
import type { Config } from '../../../apiserver/config/index.ts';
import { readinessOf } from '../../../apiserver/resources/controlled.ts';
import { condition, mapOf, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { PATCH_VERSIONS, type Release } from '../../../machinery/api/releases.ts';
import {
  NODE_RESOURCES,
  SIMULATED_LABEL,
  simulatedName,
  simulatedNodeAddress,
  simulatedPodRange,
  simulatedZone,
} from '../../../machinery/meta/simulation.ts';
import { trimRight } from '../../../util/go-strings.ts';
import { conditionsOf, stamp, withCondition } from './objects.ts';

const MAX_LABEL = 63;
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

/** After a stop. A pressure that a user has set stays. */
export const resumedConditions = (before: JsonObject[], now: number): JsonObject[] =>
  healthyConditions(before, now).map((one) => (one.type !== 'Ready' && condition(before, text(one.type))) || one);

export const kubeletVersion = (release: Release): string => `v${PATCH_VERSIONS[release]}`;

/** What a kubelet adds to a node that it finds. All that the node already says stays. */
export function registered(node: KubeObject, subnet: number, config: Config, now: number): KubeObject {
  const { name = '', labels: given = {} } = node.metadata;
  const status = mapOf(node.status);
  const info = Object.fromEntries(Object.entries(mapOf(status.nodeInfo)).filter(([, value]) => value !== ''));
  const os = given['kubernetes.io/os'] ?? text(info.operatingSystem ?? 'linux');
  const architecture = given['kubernetes.io/arch'] ?? text(info.architecture ?? 'amd64');
  const labels = {
    'kubernetes.io/hostname': trimRight(name.slice(0, MAX_LABEL), '-.'),
    'kubernetes.io/os': os,
    'kubernetes.io/arch': architecture,
    'beta.kubernetes.io/os': os,
    'beta.kubernetes.io/arch': architecture,
    ...given,
  };
  const capacity = { ...NODE_RESOURCES, ...mapOf(status.allocatable), ...mapOf(status.capacity) };
  return {
    ...node,
    metadata: { ...node.metadata, labels },
    status: {
      addresses: [
        ...familiesOf(config).map((family) => ({ type: 'InternalIP', address: simulatedNodeAddress(family, subnet) })),
        { type: 'Hostname', address: name },
      ],
      declaredFeatures: FEATURES,
      ...status,
      capacity,
      allocatable: { ...capacity, ...mapOf(status.allocatable) },
      conditions: readinessOf(node) === '' ? healthyConditions(conditionsOf(node), now) : status.conditions,
      nodeInfo: {
        operatingSystem: os,
        architecture,
        osImage: 'Simulated',
        kernelVersion: 'simulated',
        containerRuntimeVersion: 'simulated://1',
        kubeletVersion: kubeletVersion(config.kubernetesVersion),
        ...info,
      },
    },
  };
}

export function generatedNode(index: number, config: Config, now: number): KubeObject {
  const podCIDRs = familiesOf(config).map((family) => simulatedPodRange(family, index));
  const labels = {
    [SIMULATED_LABEL]: 'true',
    'topology.kubernetes.io/region': 'simulated',
    'topology.kubernetes.io/zone': simulatedZone(index),
  };
  const node = {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name: simulatedName(index), labels },
    spec: { podCIDR: podCIDRs[0], podCIDRs },
  };
  return registered(node, index, config, now);
}
