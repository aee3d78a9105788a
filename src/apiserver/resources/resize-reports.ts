import { at, objects } from '../../machinery/api/fields.ts';
import { deepEqual, type KubeObject } from '../../machinery/api/object.ts';

/** Whether the kubelet reports other resources for a container than before. Its first report is no resize. */
export function reportsResize(pod: KubeObject, old: KubeObject): boolean {
  return ['containerStatuses', 'initContainerStatuses'].some((list) => {
    const current = new Map(objects(at(pod, 'status', list)).map((status) => [status.name, status]));
    return objects(at(old, 'status', list)).some(({ name, resources, allocatedResources }) => {
      const now = current.get(name);
      if (resources === undefined || now === undefined) return false;
      return !deepEqual(resources, now.resources) || !deepEqual(allocatedResources, now.allocatedResources);
    });
  });
}
