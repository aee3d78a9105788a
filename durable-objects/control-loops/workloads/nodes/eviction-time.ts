/** When NoExecute taints evict a pod. The times come from the objects, so a restart resets no timer. */
import { at, condition, int, objects } from '../../../../src/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../../src/api/object.ts';
import { isDeleting } from '../../../../src/resources/controlled.ts';
import { tolerates } from '../placement.ts';
import { conditionsOf, timeOf, writtenAt } from './objects.ts';

/** No alarm can be set this far ahead. */
const NEVER = Date.UTC(2200, 0);

/** Stands in for `timeAdded`, which `kubectl taint` does not set. */
export const taintsEditedAt = (node: KubeObject): number | undefined => writtenAt(node, 'f:spec', 'f:taints');

/** Infinity for a pod that may stay, or is leaving already. */
export function evictionTime(pod: KubeObject, node: KubeObject, taints: readonly JsonObject[]): number {
  if (isDeleting(pod)) return Infinity;
  const scheduled = condition(conditionsOf(pod), 'PodScheduled');
  const arrivedAt = timeOf(scheduled?.lastTransitionTime) || timeOf(pod.metadata.creationTimestamp);
  const editedAt = taintsEditedAt(node) ?? 0;
  const times = taints.map((taint) => {
    const toleration = objects(at(pod, 'spec', 'tolerations')).find((one) => tolerates(one, taint));
    if (toleration === undefined) return 0;
    if (toleration.tolerationSeconds === undefined) return Infinity;
    const seconds = int(toleration.tolerationSeconds);
    return seconds <= 0 ? 0 : Math.max(arrivedAt, timeOf(taint.timeAdded) || editedAt) + seconds * 1000;
  });
  const first = Math.min(...times);
  return first < NEVER ? first : Infinity;
}
