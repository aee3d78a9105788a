import { objectAt } from '../../machinery/api/fields.ts';
import { deepEqual, EmptyMap, type JsonObject, type KubeObject } from '../../machinery/api/object.ts';
import { POD_SPEC_PATHS } from '../../machinery/api/pod-spec-paths.ts';
import type { Resource } from '../../machinery/api/resource.ts';

const OBSOLETE = ['alpha', 'beta'].flatMap((stage) => [
  `pod.${stage}.kubernetes.io/init-containers`,
  `pod.${stage}.kubernetes.io/init-container-statuses`,
]);

const annotationsOf = (pod: JsonObject): JsonObject => objectAt(objectAt(pod, 'metadata'), 'annotations');
const hasObsolete = (pod: JsonObject): boolean => OBSOLETE.some((key) => key in annotationsOf(pod));

function withoutObsolete(pod: JsonObject): JsonObject {
  const kept = Object.entries(annotationsOf(pod)).filter(([key]) => !OBSOLETE.includes(key));
  const annotations = kept.length === 0 ? new EmptyMap() : Object.fromEntries(kept);
  return { ...pod, metadata: { ...objectAt(pod, 'metadata'), annotations } };
}

/**
 * Removes the annotations that once declared init containers from a pod or pod template, in place. A template that was
 * stored with them keeps them until it changes: their removal alone would start a rollout, and is invalid for a Job.
 */
export function dropInitContainerAnnotations(
  { group, resource }: Resource,
  object: KubeObject,
  old?: KubeObject,
): void {
  const path = POD_SPEC_PATHS[`${group}/${resource}`]?.split('.').slice(0, -1);
  if (path === undefined) return;
  const [pod, stored] = [path.reduce<JsonObject>(objectAt, object), path.reduce<JsonObject>(objectAt, old ?? {})];
  if (!hasObsolete(pod) && !hasObsolete(stored)) return;
  const cleaned = withoutObsolete(pod);
  const isUnchanged = hasObsolete(stored) && deepEqual(cleaned, withoutObsolete(stored));
  objectAt(pod, 'metadata').annotations = isUnchanged ? { ...annotationsOf(stored) } : annotationsOf(cleaned);
}
