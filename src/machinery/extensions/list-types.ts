import { spend } from '../../util/work-meter.ts';
import { deepEqual, isObject, type JsonObject, type JsonValue, setKey } from '../api/object.ts';
import type { Structural } from '../meta/structural.ts';
import { MAX_CAUSES } from '../status/cause-limit.ts';
import type { StatusCause } from '../status/status.ts';
import { causes } from './causes.ts';

/** Indexes at which a value comes for the second time. */
export function secondTimes(values: readonly JsonValue[]): number[] {
  const seen = new Map<string, number>();
  const out: number[] = [];
  for (const [i, value] of values.entries()) {
    const key = fingerprint(value);
    spend(30 + (key.length >> 2));
    const times = (seen.get(key) ?? 0) + 1;
    seen.set(key, times);
    if (times === 2 && out.length <= MAX_CAUSES) out.push(i);
  }
  return out;
}

/** A text that two values share only if they are equal. */
function fingerprint(value: JsonValue | undefined): string {
  spend(typeof value === 'object' ? 100 : 20);
  if (Array.isArray(value)) return `[${value.map(fingerprint).join(',')}]`;
  if (isObject(value)) {
    const keys = Object.keys(value).filter((key) => value[key] !== undefined);
    return `{${keys
      .sort()
      .map((key) => `${JSON.stringify(key)}:${fingerprint(value[key])}`)
      .join(',')}}`;
  }
  return typeof value === 'string' ? JSON.stringify(value) : String(value);
}

function keyOf(item: JsonValue, keys: readonly string[]): JsonObject {
  const out: JsonObject = {};
  if (!isObject(item)) return out;
  spend(10 + 4 * keys.length);
  for (const key of keys) if (Object.hasOwn(item, key) && item[key] !== undefined) setKey(out, key, item[key]);
  return out;
}

function uniquenessFaults(list: JsonValue[], schema: Structural, path: string): StatusCause[] {
  const type = schema['x-kubernetes-list-type'];
  if (type === 'set') return secondTimes(list).map((i) => causes.duplicate(`${path}[${i}]`, list[i]));
  if (type !== 'map') return [];
  const wrong = list.findIndex((item) => item !== null && !isObject(item));
  if (wrong >= 0) {
    const why = 'must be an object for an array of list-type map';
    return [causes.invalid(`${path}[${wrong}]`, list[wrong], why)];
  }
  const keys = list.map((item) => keyOf(item, schema['x-kubernetes-list-map-keys'] ?? []));
  return secondTimes(keys).map((i) => causes.duplicate(`${path}[${i}]`, keys[i]));
}

function check(value: JsonValue | undefined, schema: Structural | undefined, path: string): StatusCause[] {
  if (schema === undefined) return [];
  spend(15);
  if (Array.isArray(value)) {
    const own = uniquenessFaults(value, schema, path);
    if (schema.items === undefined) return own;
    for (let i = 0; i < value.length && own.length <= MAX_CAUSES; i++)
      own.push(...check(value[i], schema.items, `${path}[${i}]`));
    return own;
  }
  if (!isObject(value)) return [];
  const out: StatusCause[] = [];
  const values = isObject(schema.additionalProperties) ? (schema.additionalProperties as Structural) : undefined;
  for (const key of Object.keys(value)) {
    const known = schema.properties !== undefined && Object.hasOwn(schema.properties, key);
    const at = known ? (path === '' ? key : `${path}.${key}`) : `${path}[${key}]`;
    const inner = known ? schema.properties![key] : values;
    if (inner !== undefined && out.length <= MAX_CAUSES) out.push(...check(value[key], inner, at));
  }
  return out;
}

/**
 * Causes of lists whose type promises unique items (`set`) or keys (`map`) and that do not keep it. An update of an
 * object that had such faults before is not refused for them.
 */
export function listTypeFaults(object: JsonValue, schema: Structural, old?: JsonValue): StatusCause[] {
  const faults = check(object, schema, '');
  if (faults.length === 0 || old === undefined) return faults;
  return check(old, schema, '').length > 0 || deepEqual(object, old) ? [] : faults;
}
