/**
 * What a simulated cluster does with each field of a pod and a claim. An entry is `TYPE.FIELD`, or `TYPE.a|b` for several.
 * A field without an effect covers all that is below it. The fields of an ephemeral container are those of `Container`.
 */

const KUBELET = 'controllers/workloads/kubelet';
const SCHEDULER = 'controllers/workloads/scheduler';

/** By the file in `src/` that acts on them. */
export const HONORED: Record<string, string[]> = {
  [`${SCHEDULER}/summaries.ts`]: [
    'PodSpec.affinity|priority|overhead|resources|containers|initContainers|volumes',
    'Affinity.podAffinity|podAntiAffinity',
    'PodAffinity.requiredDuringSchedulingIgnoredDuringExecution|preferredDuringSchedulingIgnoredDuringExecution',
    'PodAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution|preferredDuringSchedulingIgnoredDuringExecution',
    'WeightedPodAffinityTerm.podAffinityTerm|weight',
    'PodAffinityTerm.labelSelector|namespaceSelector|namespaces|topologyKey',
    'Container.ports|resources',
    'ContainerPort.hostPort',
    'NodeAffinity.preferredDuringSchedulingIgnoredDuringExecution',
    'PodStatus.nominatedNodeName',
  ],
  [`${SCHEDULER}/filters.ts`]: ['ContainerPort.hostIP|protocol'],
  [`${SCHEDULER}/scores.ts`]: ['PreferredSchedulingTerm.preference|weight'],
  [`${SCHEDULER}/preemption.ts`]: ['PodSpec.preemptionPolicy'],
  [`${SCHEDULER}/spreading.ts`]: [
    'PodSpec.topologySpreadConstraints',
    'TopologySpreadConstraint.labelSelector|matchLabelKeys|maxSkew|minDomains|nodeAffinityPolicy|nodeTaintsPolicy|topologyKey|whenUnsatisfiable',
  ],
  'controllers/workloads/placement.ts': [
    'PodSpec.nodeSelector|tolerations',
    'Affinity.nodeAffinity',
    'NodeSelector.nodeSelectorTerms',
    'NodeSelectorTerm.matchExpressions|matchFields',
    'NodeSelectorRequirement.key|operator|values',
    'Toleration.effect|key|operator|value',
  ],
  'controllers/workloads/nodes/eviction-time.ts': ['Toleration.tolerationSeconds'],
  'apiserver/resources/workload-triggers/scheduler.ts': ['PodSpec.schedulerName|schedulingGates'],
  'apiserver/resources/controlled.ts': [
    'PodSpec.nodeName',
    'NodeAffinity.requiredDuringSchedulingIgnoredDuringExecution',
  ],
  'machinery/api/pod-resources.ts': ['ResourceRequirements.requests|limits'],
  [`${KUBELET}/admission.ts`]: ['PodSpec.os', 'PodOS.name', 'PodSecurityContext.supplementalGroupsPolicy'],
  [`${KUBELET}/sync.ts`]: ['PodSpec.hostNetwork|serviceAccountName'],
  [`${KUBELET}/pod-checks.ts`]: [
    'PodSpec.hostname|subdomain|setHostnameAsFQDN|imagePullSecrets|securityContext',
    'PodSecurityContext.sysctls',
    'Sysctl.name',
    'LocalObjectReference.name',
  ],
  [`${KUBELET}/container-checks.ts`]: [
    'Container.name|image|imagePullPolicy|env|envFrom|volumeMounts|volumeDevices|securityContext|lifecycle|startupProbe|readinessProbe|livenessProbe',
    'ContainerPort.name',
    'EnvVar.valueFrom',
    'EnvVarSource.configMapKeyRef|secretKeyRef|fileKeyRef|resourceFieldRef',
    'FileKeySelector.volumeName|optional',
    'ResourceFieldSelector.containerName',
    'ConfigMapKeySelector.key',
    'SecretKeySelector.key',
    'SecurityContext.runAsNonRoot|runAsUser',
    'PodSecurityContext.runAsNonRoot|runAsUser',
    'Probe.httpGet|tcpSocket',
    'LifecycleHandler.httpGet|tcpSocket',
    'HTTPGetAction.port',
    'TCPSocketAction.port',
    'VolumeDevice.name|devicePath',
    'VolumeMount.name',
    'Volume.image',
    'ImageVolumeSource.reference',
  ],
  [`${KUBELET}/findings.ts`]: [
    ...['ConfigMap', 'Secret'].flatMap((kind) =>
      ['KeySelector', 'EnvSource', 'Projection'].map((type) => `${kind}${type}.name|optional`),
    ),
    'ConfigMapVolumeSource.name|optional',
    'SecretVolumeSource.secretName|optional',
    'Volume.secret|configMap',
    'VolumeProjection.secret|configMap',
  ],
  [`${KUBELET}/sub-paths.ts`]: [
    'VolumeMount.subPathExpr',
    'EnvVar.name|value',
    'EnvVarSource.fieldRef',
    'ObjectFieldSelector.fieldPath',
    'EnvFromSource.prefix|configMapRef|secretRef',
  ],
  [`${KUBELET}/volume-checks.ts`]: [
    'Volume.name|csi|downwardAPI|emptyDir|ephemeral|persistentVolumeClaim|projected',
    'ProjectedVolumeSource.sources',
    'VolumeProjection.clusterTrustBundle|downwardAPI|serviceAccountToken',
    'ClusterTrustBundleProjection.name|signerName|labelSelector|optional',
    ...['ConfigMap', 'Secret', 'DownwardAPI'].flatMap((kind) => [
      `${kind}VolumeSource.items`,
      `${kind}Projection.items`,
    ]),
    'KeyToPath.key',
    'CSIVolumeSource.driver|nodePublishSecretRef',
    'EmptyDirVolumeSource.medium',
  ],
  [`${KUBELET}/claim-checks.ts`]: [
    'PodSpec.resourceClaims',
    'PodResourceClaim.name|resourceClaimName',
    'PersistentVolumeClaimVolumeSource.claimName',
  ],
  [`${KUBELET}/probes.ts`]: [
    'Probe.initialDelaySeconds|periodSeconds|successThreshold|failureThreshold|terminationGracePeriodSeconds',
  ],
  [`${KUBELET}/activities.ts`]: ['Lifecycle.postStart|preStop', 'LifecycleHandler.sleep', 'SleepAction.seconds'],
  [`${KUBELET}/restarts.ts`]: [
    'PodSpec.restartPolicy',
    'Container.restartPolicy|restartPolicyRules',
    'ContainerRestartRule.action|exitCodes',
    'ContainerRestartRuleOnExitCodes.operator|values',
  ],
  [`${KUBELET}/resize.ts`]: [
    'Container.resizePolicy',
    'ContainerResizePolicy.resourceName|restartPolicy',
    'PodStatus.resources|allocatedResources',
  ],
  [`${KUBELET}/containers.ts`]: [
    'PodSpec.ephemeralContainers',
    'ContainerStatus.allocatedResources|containerID|image|imageID|lastState|name|ready|resources|restartCount|started|state',
    'ContainerState.running|terminated|waiting',
    'ContainerStateRunning.startedAt',
    'ContainerStateWaiting.reason|message',
    'ContainerStateTerminated.containerID|exitCode|finishedAt|message|reason|startedAt',
  ],
  [`${KUBELET}/pod-status.ts`]: [
    'PodSpec.activeDeadlineSeconds|terminationGracePeriodSeconds|readinessGates',
    'PodReadinessGate.conditionType',
    'PodStatus.conditions|containerStatuses|initContainerStatuses|ephemeralContainerStatuses|hostIP|hostIPs|podIP|podIPs|phase|reason|message|observedGeneration|startTime',
    'PodCondition.lastProbeTime|message|observedGeneration|reason|status|type',
    'HostIP.ip',
    'PodIP.ip',
  ],
  'controllers/workloads/nodes/objects.ts': ['PodCondition.lastTransitionTime'],
  'controllers/workloads/volumes/matching.ts': [
    'PersistentVolumeClaimSpec.accessModes|resources|selector|storageClassName|volumeMode',
    'VolumeResourceRequirements.requests',
  ],
  'controllers/workloads/volumes/binding.ts': [
    'PersistentVolumeClaimSpec.volumeName',
    'PersistentVolumeClaimStatus.accessModes|capacity|phase',
  ],
  'controllers/workloads/volumes/refusals.ts': [
    'PersistentVolumeClaimSpec.dataSource|dataSourceRef|volumeAttributesClassName',
    'TypedLocalObjectReference.apiGroup|kind|name',
    'TypedObjectReference.apiGroup|kind|name|namespace',
  ],
  'controllers/workloads/volumes/attributes.ts': [
    'PersistentVolumeClaimStatus.currentVolumeAttributesClassName|modifyVolumeStatus',
    'ModifyVolumeStatus.status|targetVolumeAttributesClassName',
  ],
  'controllers/workloads/volumes/expand.ts': ['PersistentVolumeClaimStatus.allocatedResources'],
};

/** These are acted on as a whole, so what is below them needs no entry. */
export const HONORED_WHOLE: Record<string, string[]> = {
  [`${SCHEDULER}/plan.ts`]: ['PodSpec.schedulingGroup'],
  [`${KUBELET}/volume-checks.ts`]: [
    'Volume.cephfs|flocker|gitRepo|glusterfs|photonPersistentDisk|quobyte|rbd|scaleIO|storageos',
  ],
  [`${KUBELET}/container-checks.ts`]: ['DownwardAPIVolumeFile.resourceFieldRef'],
  'controllers/workloads/volumes/simulated.ts': ['PersistentVolumeClaimStatus.conditions'],
};

/** By the reason. */
export const WITHOUT_EFFECT: Record<string, string[]> = {
  'The API server, or a controller that also serves real nodes, has acted on it before a node sees the pod': [
    'PodSpec.automountServiceAccountToken|priorityClassName|serviceAccount',
    'PodAffinityTerm.matchLabelKeys|mismatchLabelKeys',
    'PodSchedulingGate.name',
    'PodResourceClaim.resourceClaimTemplateName',
    'EphemeralVolumeSource.volumeClaimTemplate',
    'ContainerPort.containerPort',
    'PodStatus.qosClass|resourceClaimStatuses|extendedResourceClaimStatus',
  ],
  'It configures the process, and none starts': [
    'Container.command|args|workingDir|stdin|stdinOnce|tty|terminationMessagePath|terminationMessagePolicy|targetContainerName',
    'PodSpec.enableServiceLinks',
    'Lifecycle.stopSignal',
    'ResourceRequirements.claims',
    'ResourceFieldSelector.resource|divisor',
    'ObjectFieldSelector.apiVersion',
    'FileKeySelector.key|path',
  ],
  'No probe or hook is sent to a container, so each passes unless an [annotation](simulated-nodes.md#probes) fails it. The delays, periods and thresholds of probes count only with `--strict-simulation`':
    [
      'Probe.exec|grpc|timeoutSeconds',
      'LifecycleHandler.exec',
      'HTTPGetAction.host|httpHeaders|path|scheme|protocol',
      'TCPSocketAction.host',
    ],
  'The container runtime applies it, and whether it can depends on the machine. Admission, such as Pod Security, still checks it':
    [
      'PodSpec.hostIPC|hostPID|hostUsers|shareProcessNamespace|runtimeClassName',
      'SecurityContext.allowPrivilegeEscalation|appArmorProfile|capabilities|privileged|procMount|readOnlyRootFilesystem|runAsGroup|seLinuxOptions|seccompProfile|windowsOptions',
      'PodSecurityContext.appArmorProfile|fsGroup|fsGroupChangePolicy|runAsGroup|seLinuxChangePolicy|seLinuxOptions|seccompProfile|supplementalGroups|windowsOptions',
      'Sysctl.value',
      'ImageVolumeSource.pullPolicy',
    ],
  'It changes how names resolve inside the pod': ['PodSpec.dnsConfig|dnsPolicy|hostAliases|hostnameOverride'],
  'It shapes the files that a container sees, and none are written': [
    'VolumeMount.mountPath|mountPropagation|readOnly|recursiveReadOnly|subPath|bindMountOptions',
    ...['ConfigMap', 'Secret', 'DownwardAPI', 'Projected'].map((kind) => `${kind}VolumeSource.defaultMode|defaultUser`),
    'KeyToPath.mode|path|user',
    'DownwardAPIVolumeFile.fieldRef|mode|path|user',
    'EmptyDirVolumeSource.sizeLimit|mode',
    'ClusterTrustBundleProjection.path|user',
    'ServiceAccountTokenProjection.audience|expirationSeconds|path|user',
    'VolumeProjection.podCertificate',
    'PersistentVolumeClaimVolumeSource.readOnly',
  ],
  'Only a real machine or storage driver can judge it. The scheduler still keeps apart the pods that cannot share a disk':
    [
      'Volume.hostPath|nfs|iscsi|fc|flexVolume|awsElasticBlockStore|azureDisk|azureFile|cinder|gcePersistentDisk|portworxVolume|vsphereVolume',
      'CSIVolumeSource.fsType|readOnly|volumeAttributes',
      'VolumeResourceRequirements.limits',
    ],
  'It reports on a process, a mount, a device or a disk, and there is none': [
    'ContainerStatus.user|volumeMounts|stopSignal|allocatedResourcesStatus',
    'ContainerStateTerminated.signal',
    'PodStatus.volumeHealth',
    'PersistentVolumeClaimStatus.healthStatus',
  ],
  'A simulated resize takes no time, so it is never in progress': [
    'PersistentVolumeClaimStatus.allocatedResourceStatuses',
  ],
  'No kubelet of these releases writes it': ['PodStatus.resize'],
  'Its feature gate cannot be turned on': [
    'PodSpec.evictionResponders',
    'PodStatus.nodeAllocatableResourceClaimStatuses',
  ],
};
