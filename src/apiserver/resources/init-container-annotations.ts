import { objectAt } from '../../machinery/api/fields.ts';
import { EmptyMap, type JsonObject, type KubeObject } from '../../machinery/api/object.ts';
import { POD_SPEC_PATHS } from '../../machinery/api/pod-spec-paths.ts';
import type { Resource } from '../../machinery/api/resource.ts';

const OBSOLETE = ['alpha', 'beta'].flatMap((stage) => [
  `pod.${stage}.kubernetes.io/init-containers`,
  `pod.${stage}.kubernetes.io/init-container-statuses`,
]);

/**
 * Removes the annotations that once declared init containers from a pod or pod template, in place. Those that `old`
 * was stored with keep their values, because a Job's template may not change.
 */
export function dropInitContainerAnnotations(
  { group, resource }: Resource,
  object: KubeObject,
  old?: KubeObject,
): void {
  const specPath = POD_SPEC_PATHS[`${group}/${resource}`];
  if (specPath === undefined) return;
  const path = [...specPath.split('.').slice(0, -1), 'metadata'];
  const metadata = path.reduce<JsonObject>(objectAt, object);
  const annotations = objectAt(metadata, 'annotations');
  const stored = objectAt(path.reduce<JsonObject>(objectAt, old ?? {}), 'annotations');
  if (!OBSOLETE.some((key) => key in annotations || key in stored)) return;
  const kept = { ...annotations };
  for (const key of OBSOLETE) {
    if (key in stored) kept[key] = stored[key];
    else delete kept[key];
  }
  metadata.annotations = Object.keys(kept).length === 0 ? new EmptyMap() : kept;
}
