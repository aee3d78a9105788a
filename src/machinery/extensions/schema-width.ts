import { mapOf, objects } from '../api/fields.ts';
import { isObject, type JsonValue } from '../api/object.ts';

/** Every pass over a larger object is slow. Those of common charts have at most about 130 properties. */
export const MAX_PROPERTIES = 10_000;

/** The most properties that one object has in the schemas of these versions. */
export function widestObject(versions: JsonValue | undefined): number {
  const pending = objects(versions).map(({ schema }) => mapOf(schema).openAPIV3Schema);
  let widest = 0;
  while (pending.length > 0) {
    const schema = pending.pop();
    if (!isObject(schema)) continue;
    const properties = Object.values(mapOf(schema.properties));
    widest = Math.max(widest, properties.length);
    for (const group of [properties, objects(schema.allOf), objects(schema.anyOf), objects(schema.oneOf)])
      for (const inner of group) pending.push(inner);
    pending.push(schema.items, schema.additionalProperties, schema.not);
  }
  return widest;
}
