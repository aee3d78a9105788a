import { isEnabled } from '../../../machinery/api/features.ts';
import { objectAt, objectsAt } from '../../../machinery/api/fields.ts';
import { isObject, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import { qosClass } from '../../../machinery/api/qos.ts';
import { formatTime } from '../../../machinery/api/time.ts';
import { takeAppArmorAnnotations } from './app-armor.ts';
import { assign, resetMetadata, type StrategyHooks } from './hooks.ts';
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

/** Pods: begin as Pending; a gate is shown as a condition; the spec says which quality of service they get. */
export const podHooks: StrategyHooks = {
  ownsOnCreate: ['status'],
  prepareForCreate: (pod, { now, warnings, gates }) => {
    pod.status = { phase: 'Pending', qosClass: qosClass(pod) };
    if (objectsAt(objectAt(pod, 'spec'), 'schedulingGates').length > 0) pod.status.conditions = [gatedCondition(now)];
    fillInFromLabels(pod, isEnabled(gates, 'MatchLabelKeysInPodTopologySpreadSelectorMerge'));
    takeAppArmorAnnotations(pod, warnings);
  },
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

/** A pod's status: the class stays, and a generation once observed is not forgotten. */
export const podStatusHooks: StrategyHooks = {
  prepareForUpdate: (pod, old) => {
    const status = objectAt(pod, 'status');
    if (!status.qosClass) assign(status, 'qosClass', objectAt(old, 'status').qosClass);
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
    resetMetadata(pod, old);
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

/** `pods/resize`: only resources and resize policies change; validation refuses what cannot be told apart from them. */
export const resizeHooks: StrategyHooks = {
  prepareForUpdate: (pod, old, { gates }) => {
    const spec = objectAt(pod, 'spec');
    const before = objectAt(old, 'spec');
    const containers = objectsAt(spec, 'containers');
    const initContainers = objectsAt(spec, 'initContainers');
    if (containers.length !== objectsAt(before, 'containers').length) return;
    if (initContainers.length !== objectsAt(before, 'initContainers').length) return;
    pod.spec = { ...before, containers: resized(containers, objectsAt(before, 'containers')) ?? containers };
    if (isEnabled(gates, 'InPlacePodLevelResourcesVerticalScaling')) assign(pod.spec, 'resources', spec.resources);
    if (initContainers.length > 0) {
      pod.spec.initContainers = resized(initContainers, objectsAt(before, 'initContainers')) ?? initContainers;
    }
    assign(pod, 'status', old.status);
    resetMetadata(pod, old);
  },
};
