import { isObject, type JsonObject, type JsonValue, type KubeObject } from '../api/object.ts';
import { MAX_FINDINGS, MAX_SHOWN_PATH } from '../codec/limits.ts';
import type { FieldType, KindType } from './kind-type.ts';
import { mergeValues } from './merge-values.ts';
import { typeErrors } from './type-errors.ts';

/** Adds the first paths of atomic lists and maps that a configuration mentions. As upstream, only in declared fields. */
function atomicPaths(type: FieldType, value: JsonValue, path: string, out: string[]): string[] {
  if (out.length >= MAX_FINDINGS) return out;
  if (isObject(value) && type.map !== undefined) {
    if (type.map.atomic) out.push(path.slice(0, MAX_SHOWN_PATH));
    for (const [key, child] of Object.entries(value)) {
      const field = type.map.fields.get(key);
      if (child !== undefined && field !== undefined) atomicPaths(field.type, child, `${path}.${key}`, out);
    }
  }
  if (Array.isArray(value) && type.list !== undefined) {
    const { atomic, element } = type.list;
    if (atomic) out.push(path.slice(0, MAX_SHOWN_PATH));
    for (const [i, item] of value.entries()) atomicPaths(element, item, `${path}[${i}]`, out);
  }
  return out;
}

/** What was merged, or why it was not. */
export type Merged = { value: JsonObject } | { error: string };

/**
 * Merges a configuration into an object without regard to owners (ApplyStructuredMergeDiff of k8s.io/apiserver). What is
 * declared atomic may not be part of it, since the rest of it would be lost.
 */
export function mergeConfiguration({ type }: KindType, object: KubeObject, configuration: JsonObject): Merged {
  const wrong = typeErrors(type, configuration);
  if (wrong !== undefined) return { error: `failed to convert patch object to typed object: ${wrong}` };
  const atomic = atomicPaths(type, configuration, '', []);
  if (atomic.length > 0) {
    const why = `may not mutate atomic arrays, maps or structs: ${atomic.join(', ')}`;
    return { error: `invalid ApplyConfiguration: ${why}` };
  }
  return { value: mergeValues(type, object, configuration) as JsonObject };
}
