/** Resizes a running simulated pod, in its containers or as a whole. */
import type { Problem } from '../../../apiserver/resources/pod-warnings.ts';
import { at, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import { deepEqual, type JsonObject, type JsonValue, type KubeObject } from '../../../machinery/api/object.ts';
import { hasPodLevelResources, podResources } from '../../../machinery/api/pod-resources.ts';
import { listOf, only, sameList } from '../../../machinery/api/resource-lists.ts';
import { COMPLETED, type Container, isComparable, podContainers } from './containers.ts';

const RESIZABLE = ['cpu', 'memory'];

/** The pod's own `status.resources` and `status.allocatedResources`, once it has what its spec asks for. */
export function podLevelStatus(pod: KubeObject): JsonObject {
  const spec = mapOf(pod.spec);
  const { requests, limits } = podResources(spec, { whole: true });
  const containers = [...objects(spec.containers), ...objects(spec.initContainers)];
  const isLimited = (name: string): boolean =>
    at(spec, 'resources', 'limits', name) !== undefined ||
    containers.every((one) => at(one, 'resources', 'limits', name) !== undefined);
  return {
    allocatedResources: requests,
    resources: { requests: only(requests, RESIZABLE), limits: only(limits, RESIZABLE.filter(isLimited)) },
  };
}

/** Whether its spec asks for other amounts than the node has allocated. */
export function isResizing(pod: KubeObject): boolean {
  const differs = (allocated: JsonValue | undefined, wanted: JsonValue | undefined): boolean =>
    allocated !== undefined && !sameList(listOf(allocated), listOf(wanted));
  return (
    (hasPodLevelResources(mapOf(pod.spec)) &&
      differs(at(pod, 'status', 'allocatedResources'), podLevelStatus(pod).allocatedResources)) ||
    podContainers(pod).some(
      ({ spec, before }) =>
        at(before, 'state', 'terminated') === undefined &&
        differs(before?.allocatedResources, at(spec, 'resources', 'requests')),
    )
  );
}

function needsRestart(pod: KubeObject, { spec, before }: Container, name: string): boolean {
  const amount = (owner: JsonValue | undefined, part: string): JsonObject =>
    only(listOf(at(owner, 'resources', part)), [name]);
  if (
    before!.resources !== undefined &&
    ['requests', 'limits'].some((part) => !deepEqual(amount(before, part), amount(spec, part)))
  )
    return true;
  // Without a limit of its own, a container has the pod's.
  const inherits =
    at(spec, 'resources', 'limits', name) === undefined && at(pod, 'spec', 'resources', 'limits', name) !== undefined;
  if (!inherits || at(pod, 'status', 'resources') === undefined) return false;
  return !deepEqual(amount(pod.status, 'limits'), amount(podLevelStatus(pod), 'limits'));
}

/** Stops a container whose `resizePolicy` asks for that, for a resize that is admitted. */
export function afterResize(pod: KubeObject, container: Container): Container {
  const { spec, before } = container;
  if (at(before, 'state', 'running') === undefined || !isComparable(pod, before)) return container;
  const restarts = objects(spec.resizePolicy).some(
    ({ resourceName, restartPolicy }) =>
      restartPolicy === 'RestartContainer' && needsRestart(pod, container, text(resourceName)),
  );
  return restarts ? { ...container, interruption: COMPLETED } : container;
}

/** The kubelet's event for a resize that it has carried out, or that has this problem. */
export function resizeEvent(pod: KubeObject, problem: Problem | undefined): Problem {
  const containers = objects(at(pod, 'spec', 'containers')).map(({ name, resources }) => ({ name, resources }));
  const details = JSON.stringify({ containers, generation: pod.metadata.generation, error: problem?.message });
  return {
    reason: `Resize${problem?.reason ?? 'Completed'}`,
    message: `Pod resize ${problem?.reason.toLowerCase() ?? 'completed'}: ${details}`,
  };
}
