/** The published schemas, without their descriptions. */
import { isDeepStrictEqual } from 'node:util';
import { isObject, type Json, type JsonObject, mapValues, sortBy } from '../json.ts';
import type { Gvk } from '../server/discovery.ts';
import { type OpenApi, referenceName } from '../server/openapi.ts';

export const KINDS = 'x-kubernetes-group-version-kind';
const PROSE = new Set(['description', 'title', 'externalDocs', 'example']);

export interface Schema extends JsonObject {
  type?: string;
  /** The bare name of a definition. */
  $ref?: string;
  properties?: Record<string, Schema>;
  [KINDS]?: Gvk[];
}

export type Definitions = Record<string, Schema>;

export const gvkText = ({ group, version, kind }: Gvk): string => `${group}/${version}/${kind}`;

function simplify(schema: JsonObject): Schema {
  const simple: Schema = {};
  for (const [key, value] of Object.entries(schema)) {
    if (PROSE.has(key)) continue;
    if (key === '$ref') simple.$ref = referenceName(value as string);
    // Version 3 wraps a reference in allOf to give it siblings.
    else if (key === 'allOf' && Array.isArray(value) && value.length === 1)
      Object.assign(simple, simplify(value[0] as JsonObject));
    else if (key === 'properties') simple.properties = mapValues(value as Record<string, JsonObject>, simplify);
    else if ((key === 'items' || key === 'additionalProperties') && isObject(value)) simple[key] = simplify(value);
    else simple[key] = value;
  }
  return simple;
}

/** Removes the keys at every depth. */
function without(value: Json | undefined, ...keys: string[]): unknown {
  if (Array.isArray(value)) return value.map((item) => without(item, ...keys));
  if (!isObject(value)) return value;
  const kept = Object.entries(value).filter(([key]) => !keys.includes(key));
  return Object.fromEntries(kept.map(([key, item]) => [key, without(item, ...keys)]));
}

/** Each document lists only its own kinds for a shared definition such as DeleteOptions. */
function mergeKinds(target: Schema, source: Schema): void {
  const kinds = new Map([...(target[KINDS] ?? []), ...(source[KINDS] ?? [])].map((gvk) => [gvkText(gvk), gvk]));
  if (kinds.size > 0) target[KINDS] = sortBy(kinds.values(), gvkText);
}

export function typesTable({ v2, v3 }: OpenApi) {
  const definitions: Definitions = {};
  for (const [name, published] of v3.flatMap(({ components }) => Object.entries(components?.schemas ?? {}))) {
    const schema = simplify(published);
    definitions[name] ??= schema;
    if (!isDeepStrictEqual(without(definitions[name], KINDS), without(schema, KINDS)))
      throw new Error(`The OpenAPI v3 documents disagree about ${name}.`);
    mergeKinds(definitions[name], schema);
  }
  const onlyInV2 = Object.keys(v2.definitions).filter((name) => !(name in definitions));
  const onlyInV3 = Object.keys(definitions).filter((name) => !(name in v2.definitions));
  const asInV2: Definitions = {};
  for (const [name, schema] of Object.entries(mapValues(v2.definitions, simplify))) {
    definitions[name] ??= schema;
    mergeKinds(definitions[name], schema);
    // Version 2 never has defaults, so that difference is not recorded.
    if (!isDeepStrictEqual(without(definitions[name], KINDS, 'default'), without(schema, KINDS, 'default')))
      asInV2[name] = schema;
  }
  return { definitions, asInV2, onlyInV2: onlyInV2.sort(), onlyInV3: onlyInV3.sort() };
}
