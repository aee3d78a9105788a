import { isOn } from '../api/features.ts';
import { mapOf, objects } from '../api/fields.ts';
import { isObject, type JsonObject, type KubeObject } from '../api/object.ts';
import { unknownFormats } from '../meta/formats.ts';
import type { Structural } from '../meta/structural.ts';

/** Adds the item types of the sets in a schema. Sets cannot be declared inside `allOf` and the like. */
function collectSetItemTypes(schema: JsonObject, found: Set<unknown>): void {
  const { items, additionalProperties, properties } = schema;
  if (schema['x-kubernetes-list-type'] === 'set') found.add(mapOf(items).type);
  for (const inner of [items, additionalProperties, ...Object.values(mapOf(properties))])
    if (isObject(inner)) collectSetItemTypes(inner, found);
}

function setWarnings(schemas: readonly JsonObject[]): string[] {
  const found = new Set<unknown>();
  for (const schema of schemas) collectSetItemTypes(schema, found);
  return ['array', 'object']
    .filter((type) => found.has(type))
    .map(
      (type) =>
        `x-kubernetes-list-type: set for items of type "${type}" is not supported by server-side apply or CEL validation rules`,
    );
}

/** Warnings about the schemas of a CustomResourceDefinition, each once. */
export function schemaWarnings(definition: KubeObject): string[] {
  const schemas = objects(mapOf(definition.spec).versions).map(({ schema }) => mapOf(mapOf(schema).openAPIV3Schema));
  const formats = new Set(schemas.flatMap((schema) => [...unknownFormats(schema as Structural)]));
  return [
    ...[...formats].map((format) => `unrecognized format ${JSON.stringify(format)}`),
    ...(isOn('NonScalarSetWarnings') ? setWarnings(schemas) : []),
  ];
}
