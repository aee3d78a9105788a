/** Bounds the cost of managed fields, whose sets are built, compared and sorted on each write. */
import { isObject, type JsonValue } from '../api/object.ts';
import { MAX_VALUES, treeSize } from '../codec/limits.ts';
import type { FieldType } from './kind-type.ts';
import type { Owners } from './managers.ts';
import type { Versions } from './ownership.ts';
import { typeOfKey } from './typed.ts';

/** With about this many, an object and its managedFields no longer fit in etcd's 1.5 MiB. */
const MAX_TRACKED_FIELDS = 65_000;

/** Why the owners of a change cannot be tracked; undefined if they can. */
export function trackingProblem(
  owners: Owners,
  before: JsonValue,
  after: JsonValue,
  versions: Versions,
): string | undefined {
  if (trackedFields(versions.kind.type, after) > MAX_TRACKED_FIELDS)
    return `exceeded the limit of ${MAX_TRACKED_FIELDS} fields that managedFields can track`;
  // Each other version that has owners costs a conversion and a comparison of the whole object.
  const named = new Set([...owners.values()].map(({ apiVersion }) => apiVersion));
  named.delete(versions.groupVersion);
  const others = [...named].filter((version) => typeof versions.otherVersion?.(version) === 'object').length;
  if (others > 1 && others * Math.max(treeSize(before).values, treeSize(after).values) > MAX_VALUES)
    return `converting the object to each API version in its managedFields exceeded the limit of ${MAX_VALUES} values`;
  return undefined;
}

/** Map entries and list items, except those within atomic maps and lists. */
function trackedFields({ list, map }: FieldType, value: JsonValue | undefined): number {
  let count = 0;
  if (Array.isArray(value) && list?.atomic === false)
    for (const item of value) count += 1 + trackedFields(list.element, item);
  else if (isObject(value) && map?.atomic === false)
    for (const key in value)
      count += typeof value[key] === 'object' ? 1 + trackedFields(typeOfKey(map, key), value[key]) : 1;
  return count;
}
