/** Pairs the parts of an updated custom object with their old values, for transition rules and ratcheting. */

import { spend } from '../../util/work-meter.ts';
import { isObject, type JsonObject, type JsonValue } from '../api/object.ts';
import { stringifyJson } from '../codec/json/json.ts';
import type { Structural } from '../meta/structural.ts';
import { meteredEqual } from '../meta/tree-size.ts';

export const mapValues = ({ additionalProperties }: Structural): Structural | undefined =>
  isObject(additionalProperties) ? (additionalProperties as Structural) : undefined;

const isMapList = (schema: Structural): boolean => schema['x-kubernetes-list-type'] === 'map';

/** A conversion sets these at the root of both objects, so a change of them cannot be seen, and is never ruled out. */
export const isTypeMeta = (key: string): boolean => key === 'apiVersion' || key === 'kind';

/** Undefined unless the item has a scalar for each key. */
function itemKey(item: JsonValue, keys: readonly string[]): string | undefined {
  spend(50 + 4 * keys.length);
  if (!isObject(item)) return undefined;
  const values = keys.map((key) => (Object.hasOwn(item, key) ? item[key] : undefined) ?? null);
  if (values.some((value) => typeof value === 'object')) return undefined;
  const text = stringifyJson(values);
  spend(2 * text.length);
  return text;
}

/** Finds the first old item with the keys of a new one. Only lists of type `map` have any. */
export function oldItems(schema: Structural, old: readonly JsonValue[]): (item: JsonValue) => JsonValue | undefined {
  if (!isMapList(schema) || old.length === 0) return () => undefined;
  const keys = schema['x-kubernetes-list-map-keys'] ?? [];
  const known = new Map(old.toReversed().map((item) => [itemKey(item, keys), item]));
  known.delete(undefined);
  return (item) => known.get(itemKey(item, keys));
}

function namesOf(object: JsonObject): string[] {
  const names = Object.keys(object).filter((name) => object[name] !== undefined);
  spend(names.length * (names.length > 100 ? 50 : 4));
  return names;
}

/**
 * Whether an update leaves a value as it was. The order of a list of type `map` does not count. An object with a field
 * that has no schema counts as changed, and so does a whole resource, because of its metadata.
 */
export function isUnchanged(value: JsonValue, old: JsonValue | undefined, schema: Structural | undefined): boolean {
  spend(25);
  if (old === undefined || schema === undefined) return false;
  if (isObject(value) && isObject(old)) {
    const { properties = {} } = schema;
    const names = namesOf(value);
    const isSame = (name: string): boolean =>
      Object.hasOwn(old, name) &&
      isUnchanged(value[name]!, old[name], Object.hasOwn(properties, name) ? properties[name] : mapValues(schema));
    return names.length === namesOf(old).length && names.every(isSame);
  }
  if (!Array.isArray(value) || !Array.isArray(old) || !isMapList(schema)) return meteredEqual(value, old);
  if (value.length !== old.length) return false;
  const before = oldItems(schema, old);
  return value.every((item) => isUnchanged(item, before(item), schema.items));
}
