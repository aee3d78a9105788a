import type { Features } from '../../../machinery/api/features.ts';
import { mapOf } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { listOf, only, type ResourceList } from '../../../machinery/api/resource-lists.ts';
import { isInScopes } from './charge.ts';
import { evaluatorOf } from './evaluators.ts';

/** Whether any of a quota's entries counts objects of a resource. */
export function countable(row: Resource, names: readonly string[]): boolean {
  const evaluator = row.namespaced && row.storage !== undefined ? evaluatorOf(row) : undefined;
  return evaluator !== undefined && names.some(evaluator.counts);
}

/** Whether usage depends on the content of a resource's objects, and not only on their number. */
export const needsValues = (row: Resource): boolean => evaluatorOf(row)?.ignoresContent !== true;

/** The entries of a quota that count a {@link countable} resource. */
export const entriesFor = (quota: KubeObject, row: Resource): string[] =>
  Object.keys(listOf(mapOf(quota.spec).hard)).filter(evaluatorOf(row)!.counts);

/** What one object adds to a quota's entries. */
export function usageOf(
  quota: KubeObject,
  row: Resource,
  object: KubeObject,
  now: Date,
  gates?: Features,
): ResourceList {
  const evaluator = evaluatorOf(row)!;
  return isInScopes(evaluator, quota, object) ? only(evaluator.usage(object, now, gates), entriesFor(quota, row)) : {};
}
