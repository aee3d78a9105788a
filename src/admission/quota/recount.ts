import { mapOf } from '../../api/fields.ts';
import type { KubeObject } from '../../api/object.ts';
import type { Resource } from '../../api/resource.ts';
import { add, listOf, only, type ResourceList } from '../../api/resource-lists.ts';
import { decodeStored } from '../../codec/stored.ts';
import type { StoredRecord } from '../../protocol/keyspace.ts';
import { isInScopes } from './charge.ts';
import { evaluatorOf } from './evaluators.ts';

/** Whether any of a quota's entries counts objects of a resource. */
export function countable(row: Resource, names: readonly string[]): boolean {
  const evaluator = row.namespaced && row.storage !== undefined ? evaluatorOf(row) : undefined;
  return evaluator !== undefined && names.some(evaluator.counts);
}

/** Whether usage depends on the content of a resource's objects, and not only on their number. */
export const needsValues = (row: Resource): boolean => evaluatorOf(row)?.ignoresContent !== true;

/** What some records of a {@link countable} resource add to a quota's entries. */
export function usageOf(quota: KubeObject, row: Resource, records: readonly StoredRecord[], now: Date): ResourceList {
  const evaluator = evaluatorOf(row)!;
  const names = Object.keys(listOf(mapOf(quota.spec).hard)).filter(evaluator.counts);
  let used: ResourceList = Object.fromEntries(names.map((name) => [name, '0']));
  for (const record of records) {
    const object = evaluator.ignoresContent ? { metadata: {} } : decodeStored(record);
    if (isInScopes(evaluator, quota, object)) used = add(used, only(evaluator.usage(object, now), names));
  }
  return used;
}
