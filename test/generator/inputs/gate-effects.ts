/**
 * The feature gates that Gunwale implements, and what their non-default value does. The text appears in
 * docs/features.md. That value is refused for a gate that is neither here nor in ignored-gates.ts.
 */
const EFFECTS: Readonly<Record<string, string>> = {
  APIResponseCompression: 'Objects and lists are sent uncompressed',
  AllowInsecureKubeletCertificateSigningRequests: 'Lets a node request a kubelet certificate under another name',
  AuthorizePodWebsocketUpgradeCreatePermission: 'Exec, attach and port forwarding over WebSocket need only `get`',
  ClearingNominatedNodeNameAfterBinding: 'A bound pod may have a `nominatedNodeName`',
  ClusterTrustBundle:
    'Serves clustertrustbundles in an enabled version of certificates.k8s.io, and lets nodes and service accounts read them',
  ClusterTrustBundleProjection: 'Keeps and validates `clusterTrustBundle` in projected volumes',
  ComponentFlagz: 'Removes `/flagz`',
  ComponentStatusz: 'Removes `/statusz`',
  ConstrainedImpersonation: 'Only the verb `impersonate` allows impersonation',
  ContainerStopSignals: 'Keeps and validates `lifecycle.stopSignal`',
  CrossNamespaceVolumeDataSource: "Keeps a claim's `dataSourceRef` with a namespace",
  DRAConsumableCapacity: 'Drops the fields for sharing a device by capacity',
  DRADeviceBindingConditions: 'Drops binding conditions of devices',
  DRADeviceTaintRules: 'Lets the scheduler and the eviction controller read devicetaintrules',
  DRADeviceTaints: 'Drops taints and tolerations of devices',
  DRAPartitionableDevices: 'Drops shared counters and node selection per device',
  DRAPrioritizedList: 'Drops `firstAvailable`',
  DeploymentReplicaSetTerminatingReplicas: 'Drops `status.terminatingReplicas`',
  EnvFiles: 'Drops `fileKeyRef`',
  HPAConfigurableTolerance: 'Drops `tolerance` from scaling rules',
  HPAScaleToZero: 'Allows `minReplicas: 0`',
  HostnameOverride: 'Drops `hostnameOverride`',
  ImageVolumeWithDigest: "Keeps and validates a mount's `volumeStatus`",
  InPlacePodLevelResourcesVerticalScaling: 'Pods with pod-level resources cannot be resized',
  InPlacePodVerticalScalingInitContainers: 'Of init containers, only sidecars can be resized',
  MatchLabelKeysInPodTopologySpread: 'Drops `matchLabelKeys` from spread constraints',
  MatchLabelKeysInPodTopologySpreadSelectorMerge:
    "A spread constraint's `matchLabelKeys` are not added to its selector",
  MaxUnavailableStatefulSet: "Keeps a StatefulSet's `maxUnavailable`, which defaults to 1",
  MutablePVNodeAffinity: "Allows changing a volume's `nodeAffinity`",
  MutablePodResourcesForSuspendedJobs: "A suspended Job's resources are immutable",
  MutableSchedulingDirectivesForSuspendedJobs: "A suspended Job's scheduling fields are immutable once it has started",
  MutatingAdmissionPolicy: 'Stores mutating policies without applying them',
  PodDeletionCost: 'The deletion cost annotation is neither validated nor used',
  PodLevelResources: "Drops a pod's `spec.resources`",
  PodTopologyLabelsAdmission: 'Pods get no labels from their node or Binding',
  RelaxedServiceNameValidation: 'New Service names must start with a letter',
  ResourceHealthStatus: 'Drops `allocatedResourcesStatus`',
  ResourceHealthStatusMessage: 'Drops the messages in `allocatedResourcesStatus`',
  RestartAllContainersOnContainerExits: 'Refuses the action `RestartAllContainers`',
  SELinuxMount: 'Allows `seLinuxChangePolicy: MountOption`',
  ServiceAccountNodeAudienceRestriction: 'Lets a node request tokens for any audience',
  TaintTolerationComparisonOperators: 'Allows the toleration operators `Lt` and `Gt`',
  UserNamespacesHostNetworkSupport: 'Allows `hostNetwork` with `hostUsers: false`',
  VolumeLimitScaling: "Keeps a CSIDriver's `preventPodSchedulingIfMissing`, which defaults to false",
  WatchList: 'Refuses `sendInitialEvents`',
};

/** New gates, and gates whose default a release turned around. */
const EFFECTS_SINCE: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  '1.37': {
    ClusterTrustBundle: 'Removes clustertrustbundles, their roles and their publisher',
    ClusterTrustBundleProjection: 'Drops `clusterTrustBundle` from projected volumes',
    DRADeviceTaintRules: 'The scheduler and the eviction controller may not read devicetaintrules',
    DeclarativeValidationBeta: 'Validation errors have the texts and order of 1.36 where a beta rule replaced them',
    ExcludeAdmissionWebhookVirtualResources: 'Webhooks also receive token and access reviews',
    HPAGeneration: 'Autoscalers have no generation',
    HPAScaleToZero: 'Refuses `minReplicas: 0`',
    KubeletInUserNamespace: "Drops a node's `runningInUserNamespace`",
    MaxUnavailableStatefulSet: "Drops a StatefulSet's `maxUnavailable`",
    PersistentVolumeClaimUnusedSinceTime: 'Claims get no `Unused` condition',
    PodCertificateRequest: 'Removes podcertificaterequests, and drops `podCertificate` from projected volumes',
    PodLevelResourcesFixDefaulting: 'Pod-level resources get their defaults before admission',
    PodLevelResourcesFixKubeletQOSClass: 'Empty pod-level resources make a pod BestEffort',
    SELinuxMount: 'Refuses `seLinuxChangePolicy: MountOption`',
    StorageVersionMigrator: 'Removes storageversionmigrations and their controller',
    VolumeLimitScaling: "Drops a CSIDriver's `preventPodSchedulingIfMissing`",
    WatchListCompression: 'The initial events of a watch are sent uncompressed',
  },
};

/** @param minor Such as `1.37`. It may be newer than any release that Gunwale serves. */
export function effectsIn(minor: string): Readonly<Record<string, string>> {
  const made = Object.entries(EFFECTS_SINCE).filter(
    ([since]) => since.localeCompare(minor, 'en', { numeric: true }) <= 0,
  );
  return Object.assign({}, EFFECTS, ...made.map(([, effects]) => effects));
}
