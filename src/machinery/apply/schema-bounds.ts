/** Schema bounds are float64, so an applied integer beyond 2^53 equals the stored bound that it rounds to. */

import { throughJson } from '../../util/go-numbers.ts';
import { at, objects } from '../api/fields.ts';
import { deepCopy, isObject, type JsonObject, type JsonValue } from '../api/object.ts';

/** An applied configuration, with bounds as they are stored if it is a CustomResourceDefinition. */
export function withStoredBounds(config: JsonObject): JsonObject {
  if (config.kind !== 'CustomResourceDefinition' || config.apiVersion !== 'apiextensions.k8s.io/v1') return config;
  const copy = deepCopy(config);
  for (const version of objects(at(copy, 'spec', 'versions'))) round(at(version, 'schema', 'openAPIV3Schema'), false);
  return copy;
}

/** Below `items` and `additionalProperties` upstream compares JSON forms, in which a bound within int64 is an integer. */
function round(schema: JsonValue | undefined, asJson: boolean): void {
  if (!isObject(schema)) return;
  for (const keyword of ['minimum', 'maximum', 'multipleOf']) {
    if (typeof schema[keyword] !== 'bigint') continue;
    const stored = throughJson(Number(schema[keyword]));
    if (!asJson || typeof stored === 'number') schema[keyword] = stored;
  }
  const { properties, allOf, anyOf, oneOf, not, items, additionalProperties } = schema;
  for (const inner of [isObject(properties) ? Object.values(properties) : [], allOf, anyOf, oneOf, not].flat())
    round(inner, asJson);
  round(items, true);
  round(additionalProperties, true);
}
