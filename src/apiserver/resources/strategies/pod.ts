import { type Features, isEnabled } from '../../../machinery/api/features.ts';
import { objectAt, objectsAt, text } from '../../../machinery/api/fields.ts';
import { deepCopy, isObject, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import { qosClass } from '../../../machinery/api/qos.ts';
import { formatTime } from '../../../machinery/api/time.ts';
import { defaultPodLevelResources } from '../pod-level-defaults.ts';
import { takeAppArmorAnnotations } from './app-armor.ts';
import { assign, resetMetadataForStatus, type StrategyHooks } from './hooks.ts';
import { fillInFromLabels } from './match-label-keys.ts';

function gatedCondition(now: Date): JsonObject {
  return {
    type: 'PodScheduled',
    status: 'False',
    lastProbeTime: null,
    lastTransitionTime: formatTime(now),
    reason: 'SchedulingGated',
    message: 'Scheduling is blocked due to non-empty scheduling gates',
  };
}

/** A client that does not know pod-level resources omits them. */
function keepPodLevelResources(pod: KubeObject, old: KubeObject, gates: Features | undefined): void {
  const { resources } = objectAt(old, 'spec');
  if (resources !== undefined && isEnabled(gates, 'PodLevelResourcesFixDefaulting'))
    objectAt(pod, 'spec').resources ??= deepCopy(resources);
}

/** Pods: begin as Pending; a gate is shown as a condition; the spec says which quality of service they get. */
export const podHooks: StrategyHooks = {
  ownsOnCreate: ['status'],
  prepareForCreate: (pod, { now, warnings, gates }) => {
    if (isEnabled(gates, 'PodLevelResourcesFixDefaulting')) defaultPodLevelResources(objectAt(pod, 'spec'));
    const sent = isEnabled(gates, 'ComputedQosClass') ? '' : text(objectAt(pod, 'status').qosClass);
    pod.status = { phase: 'Pending', qosClass: sent || qosClass(pod, gates) };
    if (objectsAt(objectAt(pod, 'spec'), 'schedulingGates').length > 0) pod.status.conditions = [gatedCondition(now)];
    fillInFromLabels(pod, isEnabled(gates, 'MatchLabelKeysInPodTopologySpreadSelectorMerge'));
    takeAppArmorAnnotations(pod, warnings);
  },
  prepareForUpdate: (pod, old, { gates }) => keepPodLevelResources(pod, old, gates),
};

function keepObservedGenerations(pod: KubeObject, old: KubeObject): void {
  const status = objectAt(pod, 'status');
  const before = objectAt(old, 'status');
  if (!status.observedGeneration) assign(status, 'observedGeneration', before.observedGeneration);
  const known = Map.groupBy(objectsAt(before, 'conditions').reverse(), ({ type }) => type);
  for (const condition of objectsAt(status, 'conditions')) {
    const earlier = known.get(condition.type)?.pop();
    if (!condition.observedGeneration) assign(condition, 'observedGeneration', earlier?.observedGeneration);
  }
}

const CLAIM_STATUSES = ['resourceClaimStatuses', 'extendedResourceClaimStatus', 'nodeAllocatableResourceClaimStatuses'];

/** A pod's status: it cannot start a deletion, the class stays, and a generation once observed is not forgotten. */
export const podStatusHooks: StrategyHooks = {
  prepareForUpdate: (pod, old, { gates }) => {
    delete pod.metadata.deletionTimestamp;
    const [status, before] = [objectAt(pod, 'status'), objectAt(old, 'status')];
    if (!status.qosClass) assign(status, 'qosClass', before.qosClass);
    // An explicit empty list still clears the field.
    if (isEnabled(gates, 'ClaimStatusesKept'))
      for (const key of CLAIM_STATUSES) assign(status, key, status[key] ?? before[key]);
    if (isObject(pod.status)) keepObservedGenerations(pod, old);
  },
};

/** `pods/ephemeralcontainers`: everything else stays as it was. */
export const ephemeralContainersHooks: StrategyHooks = {
  prepareForUpdate: (pod, old) => {
    const { ephemeralContainers } = objectAt(pod, 'spec');
    pod.spec = { ...objectAt(old, 'spec') };
    assign(pod.spec, 'ephemeralContainers', ephemeralContainers);
    assign(pod, 'status', old.status);
    resetMetadataForStatus(pod, old);
  },
};

/** Containers as they were, but for their resources; undefined where one was added, removed or renamed. */
function resized(containers: JsonObject[], old: JsonObject[]): JsonObject[] | undefined {
  if (containers.length !== old.length || containers.some((c, i) => c.name !== old[i]!.name)) return undefined;
  return containers.map((container, i) => {
    const out = { ...old[i]! };
    assign(out, 'resources', container.resources);
    assign(out, 'resizePolicy', container.resizePolicy);
    return out;
  });
}

function dropAllButResize(pod: KubeObject, old: KubeObject, gates: Features | undefined): void {
  const spec = objectAt(pod, 'spec');
  const before = objectAt(old, 'spec');
  const containers = objectsAt(spec, 'containers');
  const initContainers = objectsAt(spec, 'initContainers');
  if (containers.length !== objectsAt(before, 'containers').length) return;
  if (initContainers.length !== objectsAt(before, 'initContainers').length) return;
  pod.spec = { ...before, containers: resized(containers, objectsAt(before, 'containers')) ?? containers };
  const { resources } = isEnabled(gates, 'InPlacePodLevelResourcesVerticalScaling') ? spec : deepCopy(before);
  assign(pod.spec, 'resources', resources);
  if (initContainers.length > 0) {
    pod.spec.initContainers = resized(initContainers, objectsAt(before, 'initContainers')) ?? initContainers;
  }
  assign(pod, 'status', old.status);
  resetMetadataForStatus(pod, old);
}

/** `pods/resize`: only resources and resize policies change; validation refuses what cannot be told apart from them. */
export const resizeHooks: StrategyHooks = {
  prepareForUpdate: (pod, old, { gates }) => {
    dropAllButResize(pod, old, gates);
    keepPodLevelResources(pod, old, gates);
    if (isEnabled(gates, 'PodLevelResourcesFixDefaulting')) defaultPodLevelResources(objectAt(pod, 'spec'));
  },
};
