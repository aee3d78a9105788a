/** A custom resource with the scale subresource stands for pods, which only its operator creates. */
import { at, mapOf, size } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { isDeleting } from '../controlled.ts';

/** The labels of its pod template, which may be none. Undefined once an operator has written its status. */
export const unhandledLabels = (workload: KubeObject): Record<string, string> | undefined =>
  isDeleting(workload) || size(workload.status) > 0
    ? undefined
    : (mapOf(at(workload, 'spec', 'template', 'metadata', 'labels')) as Record<string, string>);
