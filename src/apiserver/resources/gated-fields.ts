/** Fields that exist only while a feature gate is on. */
import { changeAsV1, devicesToV1 } from '../../machinery/api/conversions/devices.ts';
import { type Features, type Gate, isEnabled } from '../../machinery/api/features.ts';
import { objectAt } from '../../machinery/api/fields.ts';
import { isObject, type KubeObject } from '../../machinery/api/object.ts';
import { POD_SPEC_PATHS } from '../../machinery/api/pod-spec-paths.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { dropInitContainerAnnotations } from './init-container-annotations.ts';
import { hasPath, removePath, tablePath } from './paths.ts';
import { defaultPodLevelRequests } from './pod-level-defaults.ts';

/** `group/resource` and a path in its objects. */
type Field = readonly [resource: string, path: string];

const fields = (resource: string, prefix: string, ...paths: string[]): Field[] =>
  paths.map((path) => [resource, `${prefix}.${path}`]);

const inPodSpecs = (...paths: string[]): Field[] =>
  Object.entries(POD_SPEC_PATHS).flatMap(([resource, prefix]) => fields(resource, prefix, ...paths));

const inContainers = (path: string): Field[] =>
  inPodSpecs(...['containers', 'initContainers', 'ephemeralContainers'].map((list) => `${list}[].${path}`));

const inContainerStatuses = (path: string): Field[] =>
  ['container', 'initContainer', 'ephemeralContainer'].map((kind) => ['/pods', `status.${kind}Statuses[].${path}`]);

const inVolumes = (...paths: string[]): Field[] => inPodSpecs(...paths.map((path) => `volumes[].${path}`));

const FILE_VOLUMES = ['secret', 'configMap', 'downwardAPI'];

const CLAIMS = 'resource.k8s.io/resourceclaims';
const SLICES = 'resource.k8s.io/resourceslices';

const inClaimSpecs = (...paths: string[]): Field[] => [
  ...fields(CLAIMS, 'spec.devices', ...paths),
  ...fields('resource.k8s.io/resourceclaimtemplates', 'spec.spec.devices', ...paths),
];
const inRequests = (path: string): Field[] =>
  inClaimSpecs(`requests[].exactly.${path}`, `requests[].firstAvailable[].${path}`);
const inDevices = (...paths: string[]): Field[] => fields(SLICES, 'spec.devices[]', ...paths);
const inResults = (...paths: string[]): Field[] => fields(CLAIMS, 'status.allocation.devices.results[]', ...paths);

const FIELDS: Readonly<Partial<Record<Gate, readonly Field[]>>> = {
  AtomicWriteVolumeUserFields: inVolumes(
    'projected.defaultUser',
    ...FILE_VOLUMES.flatMap((type) => [
      `${type}.defaultUser`,
      `${type}.items[].user`,
      `projected.sources[].${type}.items[].user`,
    ]),
    ...['serviceAccountToken', 'clusterTrustBundle', 'podCertificate'].map(
      (type) => `projected.sources[].${type}.user`,
    ),
  ),
  ClusterTrustBundleProjection: inVolumes('projected.sources[].clusterTrustBundle'),
  ContainerStopSignals: inContainers('lifecycle.stopSignal'),
  CSIVolumeHealth: [
    ['/pods', 'status.volumeHealth'],
    ['/persistentvolumeclaims', 'status.healthStatus'],
    ['storage.k8s.io/csinodes', 'status.storageHealth'],
  ],
  DeploymentReplicaSetTerminatingReplicas: [
    ['apps/deployments', 'status.terminatingReplicas'],
    ['apps/replicasets', 'status.terminatingReplicas'],
  ],
  DRAConsumableCapacity: [
    ...inDevices('allowMultipleAllocations', 'capacity[].requestPolicy'),
    ...inClaimSpecs('constraints[].distinctAttribute'),
    ...inRequests('capacity'),
    ...inResults('shareID', 'consumedCapacity'),
    [CLAIMS, 'status.devices[].shareID'],
  ],
  DRADeviceBindingConditions: [
    ...inDevices('bindingConditions', 'bindingFailureConditions', 'bindsToNode'),
    ...inResults('bindingConditions', 'bindingFailureConditions'),
  ],
  DRADeviceTaints: [...inDevices('taints'), ...inRequests('tolerations')],
  DRAListTypeAttributes: fields(SLICES, 'spec.devices[].attributes[]', 'bools', 'ints', 'strings', 'versions'),
  DRANodeAllocatableResources: [
    ...inDevices('nodeAllocatableResourceMappings', 'nodeAllocatableResources'),
    ['/pods', 'status.nodeAllocatableResourceClaimStatuses'],
  ],
  DRAOptionalNodeOperations: inResults('skipNodeOperations'),
  DRAPartitionableDevices: [
    ...fields(SLICES, 'spec', 'sharedCounters', 'perDeviceNodeSelection'),
    ...inDevices('consumesCounters', 'nodeName', 'nodeSelector', 'allNodes'),
  ],
  DRAPrioritizedList: inClaimSpecs('requests[].firstAvailable'),
  EnvFiles: inContainers('env[].valueFrom.fileKeyRef'),
  HostnameOverride: inPodSpecs('hostnameOverride'),
  HPAConfigurableTolerance: fields(
    'autoscaling/horizontalpodautoscalers',
    'spec.behavior',
    'scaleUp.tolerance',
    'scaleDown.tolerance',
  ),
  ImageVolumeWithDigest: inContainerStatuses('volumeMounts[].volumeStatus'),
  InPlacePodLevelResourcesVerticalScaling: fields('/pods', 'status', 'resources', 'allocatedResources'),
  MatchLabelKeysInPodTopologySpread: inPodSpecs('topologySpreadConstraints[].matchLabelKeys'),
  MaxUnavailableStatefulSet: [['apps/statefulsets', 'spec.updateStrategy.rollingUpdate.maxUnavailable']],
  PodCertificateRequest: inVolumes('projected.sources[].podCertificate'),
  PodLevelResources: inPodSpecs('resources'),
  ResourceHealthStatus: inContainerStatuses('allocatedResourcesStatus'),
  ResourceHealthStatusMessage: inContainerStatuses('allocatedResourcesStatus[].resources[].message'),
  VolumeLimitScaling: [['storage.k8s.io/csidrivers', 'spec.preventPodSchedulingIfMissing']],
};

const byResource = Map.groupBy(
  Object.entries(FIELDS).flatMap(([gate, all]) =>
    [...Map.groupBy(all, ([resource]) => resource)].map(([resource, own]) => ({
      resource,
      gate: gate as Gate,
      paths: own.map(([, path]) => tablePath(path)),
    })),
  ),
  ({ resource }) => resource,
);

/** Removes the fields of disabled features, in place. An object that already uses a feature keeps it. */
export function dropGatedFields(
  resource: Resource,
  object: KubeObject,
  old: KubeObject | undefined,
  gates: Features | undefined,
): void {
  dropInitContainerAnnotations(resource, object, old);
  const features = byResource.get(`${resource.group}/${resource.resource}`);
  if (features === undefined) return;
  const before = old && devicesToV1(old);
  changeAsV1(object, (v1) => {
    for (const { gate, paths } of features) {
      if (isEnabled(gates, gate) || (before && paths.some((path) => hasPath(before, path)))) continue;
      for (const path of paths) removePath(v1, path);
    }
  });
}

/** Defaults that only an enabled gate gives a built-in kind, in place. */
export function applyGatedDefaults(resource: Resource, object: KubeObject, gates: Features | undefined): void {
  const { kind } = resource;
  if (!isEnabled(gates, 'InitContainerAnnotationsDroppedLate')) dropInitContainerAnnotations(resource, object);
  if (kind === 'Pod' && isEnabled(gates, 'PodLevelResources') && !isEnabled(gates, 'PodLevelResourcesFixDefaulting'))
    defaultPodLevelRequests(objectAt(object, 'spec'));
  if (kind === 'CSIDriver' && isEnabled(gates, 'VolumeLimitScaling'))
    objectAt(object, 'spec').preventPodSchedulingIfMissing ??= false;
  if (kind === 'StatefulSet' && isEnabled(gates, 'MaxUnavailableStatefulSet')) {
    const { type, rollingUpdate } = objectAt(objectAt(object, 'spec'), 'updateStrategy');
    if (type === 'RollingUpdate' && isObject(rollingUpdate)) rollingUpdate.maxUnavailable ??= 1;
  }
}
