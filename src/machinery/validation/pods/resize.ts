import { currentFeatures, isOn } from '../../api/features.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../api/object.ts';
import { qosClass } from '../../api/qos.ts';
import { copyFields, has, part, parts, text } from '../../meta/checks.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { isMirror, NO_PATH } from './annotations.ts';

const LISTS = ['containers', 'initContainers'] as const;
const USES = ['requests', 'limits'] as const;
const ONLY = 'only cpu and memory resources';

/** Whether the node of a pod told what its running containers really have: then it can resize them. */
function isSupported(pod: KubeObject): boolean {
  const running = parts(part(pod, 'status'), 'containerStatuses').find((status) =>
    has(part(status, 'state'), 'running'),
  );
  return running === undefined || has(running, 'resources');
}

const resourcesOf = (owner: JsonObject | undefined) => part(owner ?? {}, 'resources');

/** Whether resources that were set are not there any more. */
function removed(now: JsonObject, before: JsonObject, use: string): boolean {
  return Object.keys(part(before, use)).some((name) => !Object.hasOwn(part(now, use), name));
}

/** Resources without what a resize may change. */
function fixedPart(resources: JsonObject): JsonObject {
  const others = (use: string) =>
    Object.fromEntries(Object.entries(part(resources, use)).filter(([name]) => name !== 'cpu' && name !== 'memory'));
  return { requests: others('requests'), limits: others('limits') };
}

/** A container with its resources apart, whose claims a resize leaves as they are. */
const rest = ({ resources: _, ...container }: JsonObject) => container;
const isSame = (now: JsonObject, before: JsonObject) =>
  deepEqual(rest(now), rest(before)) &&
  deepEqual(fixedPart(resourcesOf(now)), fixedPart(resourcesOf(before))) &&
  (isOn('ResizeKeepsClaims')
    ? deepEqual(parts(resourcesOf(now), 'claims'), parts(resourcesOf(before), 'claims'))
    : !has(resourcesOf(before), 'claims'));

const isSet = (resources: JsonObject): boolean => USES.some((use) => Object.keys(part(resources, use)).length > 0);

function wholeErrors(spec: JsonObject, old: JsonObject): StatusCause[] {
  const [now, before] = [resourcesOf(spec), resourcesOf(old)];
  if (!isSet(now) && !isSet(before)) return [];
  if (has(old, 'resources') && !has(spec, 'resources')) {
    return [causes.forbidden('spec.resources', 'pod-level resources cannot be removed')];
  }
  const out = USES.filter((use) => removed(now, before, use)).map((use) =>
    causes.forbidden(`spec.resources.${use}`, `pod-level resource ${use} cannot be removed`),
  );
  if (deepEqual(fixedPart(now), fixedPart(before))) return out;
  return [...out, causes.forbidden('spec', `${ONLY} are mutable at pod-level`)];
}

/** Causes where containers came, went, or stand in another order. */
function orderErrors(spec: JsonObject, old: JsonObject): StatusCause[] {
  return LISTS.flatMap((list) => {
    const [now, before] = [parts(spec, list), parts(old, list)];
    if (now.length !== before.length) {
      return [causes.forbidden(`spec.${list}`, `${list} may not be added or removed on resize`)];
    }
    const why = `${list} may not be renamed or reordered on resize`;
    return before.flatMap(({ name }, i) =>
      now[i]!.name === name ? [] : [causes.forbidden(`spec.${list}[${i}].name`, why)],
    );
  });
}

const isResizable = (initContainer: JsonObject): boolean =>
  initContainer.restartPolicy === 'Always' || isOn('InPlacePodVerticalScalingInitContainers');

function removalErrors(spec: JsonObject, old: JsonObject): StatusCause[] {
  return (['initContainers', 'containers'] as const).flatMap((list) => {
    const now = parts(spec, list);
    return parts(old, list).flatMap((before, i) =>
      USES.filter(
        (use) =>
          (list === 'containers' || isResizable(before)) && removed(resourcesOf(now[i]), resourcesOf(before), use),
      ).map((use) => causes.forbidden(`spec.${list}[${i}].resources.${use}`, `resource ${use} cannot be removed`)),
    );
  });
}

function initErrors(now: JsonObject, before: JsonObject, at: string): StatusCause[] {
  if (!isResizable(now))
    return deepEqual(now, before)
      ? []
      : [causes.forbidden('spec', 'resources for non-sidecar init containers are immutable')];
  const out = isSame(now, before) ? [] : [causes.forbidden(at, `${ONLY} for init or sidecar containers are mutable`)];
  if (now.restartPolicy === 'Always' || deepEqual(now, before)) return out;
  const why = 'non-sidecar init containers with a resize policy of RestartContainer cannot be resized';
  const restarting = parts(now, 'resizePolicy').filter(({ restartPolicy }) => restartPolicy === 'RestartContainer');
  return [...out, ...restarting.map(() => causes.forbidden(at, why))];
}

/** Causes in a resized pod. `whole` are those in the pod as such: some pods cannot be resized, whatever else is wrong. */
export function validateResize(pod: KubeObject, old: KubeObject, whole: StatusCause[]): StatusCause[] {
  const [spec, before] = [part(pod, 'spec'), part(old, 'spec')];
  if (isMirror(old.metadata)) return [causes.forbidden(NO_PATH, 'static pods cannot be resized')];
  if (part(before, 'os').name === 'windows') return [causes.forbidden(NO_PATH, 'windows pods cannot be resized')];
  const out = [...whole];
  const was = text(part(old, 'status').qosClass) || qosClass(old, currentFeatures());
  if (was !== qosClass(pod, currentFeatures())) {
    const shown = text(part(pod, 'status').qosClass);
    out.push(causes.invalid('spec', shown, 'Pod QOS Class may not change as a result of resizing'));
  }
  if (!isSupported(old)) out.push(causes.forbidden('spec', 'Pod running on node without support for resize'));
  if (!isOn('InPlacePodLevelResourcesVerticalScaling') && isSet(resourcesOf(before))) {
    const why =
      'resize of pods with pod-level resources is forbidden when InPlacePodLevelResourcesVerticalScalingEnabled feature gate is disabled';
    return [...out, causes.forbidden(NO_PATH, why)];
  }
  out.push(...wholeErrors(spec, before));
  const order = orderErrors(spec, before);
  if (order.length > 0) return [...out, ...order];
  out.push(...removalErrors(spec, before));
  const [containers, initContainers] = [parts(before, 'containers'), parts(before, 'initContainers')];
  for (const [i, container] of parts(spec, 'containers').entries()) {
    if (!isSame(container, containers[i]!)) out.push(causes.forbidden('spec', `${ONLY} are mutable`));
  }
  for (const [i, container] of parts(spec, 'initContainers').entries()) {
    out.push(...initErrors(container, initContainers[i]!, `spec.initContainers[${i}]`));
  }
  if (out.length > 0) return out;
  const others = { ...spec };
  const hasOwnResources = isSet(resourcesOf(spec)) || isSet(resourcesOf(before));
  copyFields(before, others, hasOwnResources ? [...LISTS, 'resources'] : LISTS);
  return deepEqual(others, before) ? [] : [causes.forbidden('spec', `${ONLY} are mutable`)];
}
