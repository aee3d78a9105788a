import { fromBase64, toBase64 } from '../../util/base64.ts';
import { allocate, spend } from '../../util/work-meter.ts';
import { isObject, type JsonObject, type JsonValue, setKey, WrittenNumber } from '../api/object.ts';
import { isFloatAt } from '../codec/json/floats.ts';
import type { Structural } from '../meta/structural.ts';
import { meteredEqual } from '../meta/tree-size.ts';
import { unescapeName, withTypeMeta } from './declarations.ts';
import { MapList, SetList } from './keyed-lists.ts';
import { formatDuration, formatTimestamp, parseDuration, parseTimestamp } from './library/time.ts';
import { CelList, CelMap, Duration, equal, Fault, Timestamp, Uint, type Value } from './values.ts';

/** JSON as values of CEL. Members become values when they are looked at. */

/** A value without a schema: whole numbers are int, as in Go's unstructured objects. */
export function dynValue(json: JsonValue): Value {
  if (typeof json === 'number') return Number.isSafeInteger(json) ? BigInt(json) : json;
  if (Array.isArray(json)) return new DynList(json);
  if (json instanceof WrittenNumber) return dynValue(Number(json.literal));
  return isObject(json) ? new DynMap(json) : json;
}

export class DynList extends CelList {
  readonly json: readonly JsonValue[];

  constructor(json: readonly JsonValue[]) {
    super();
    this.json = json;
  }

  get size(): number {
    return this.json.length;
  }

  at(index: number): Value {
    return dynValue(this.json[index]!);
  }
}

export function keysOf(json: JsonObject): string[] {
  const keys = Object.keys(json);
  // V8 sorts the keys of a large object each time.
  spend(5 + keys.length * (keys.length > 100 ? 50 : 4));
  return keys.filter((key) => json[key] !== undefined);
}

export class DynMap extends CelMap {
  readonly json: JsonObject;

  constructor(json: JsonObject) {
    super();
    this.json = json;
  }

  get size(): number {
    return keysOf(this.json).length;
  }

  get(key: Value): Value | undefined {
    if (typeof key !== 'string') return undefined;
    spend(2 + (key.length >> 3));
    if (!Object.hasOwn(this.json, key)) return undefined;
    const value = this.json[key];
    return value === undefined ? undefined : dynValue(value);
  }

  keys(): string[] {
    return keysOf(this.json);
  }
}

class SchemaList extends DynList {
  readonly schema: Structural;

  constructor(json: readonly JsonValue[], schema: Structural) {
    super(json);
    this.schema = schema;
  }

  override at(index: number): Value {
    return schemaValue(this.json[index]!, this.schema.items!, isFloatAt(this.json, index));
  }
}

/** A list's items as JSON decoding leaves them: a number is a double only if it was written as one. */
class UnconvertedList extends DynList {
  override at(index: number): Value {
    return isFloatAt(this.json, index) ? Number(this.json[index]) : super.at(index);
  }
}

function listValue(json: readonly JsonValue[], schema: Structural): CelList {
  const items = new SchemaList(json, schema);
  const type = schema['x-kubernetes-list-type'];
  if (type === 'set') return new SetList(items, new UnconvertedList(json));
  return type === 'map' ? new MapList(items, schema['x-kubernetes-list-map-keys'] ?? []) : items;
}

class SchemaMap extends DynMap {
  readonly schema: Structural;
  readonly #isStruct: boolean;

  constructor(json: JsonObject, schema: Structural) {
    super(json);
    this.schema = schema;
    this.#isStruct = !isObject(schema.additionalProperties);
  }

  override get typeName(): string | undefined {
    return this.#isStruct ? 'object' : undefined;
  }

  #schemaOf(key: string): Structural | undefined {
    if (!this.#isStruct) return this.schema.additionalProperties as Structural;
    const { properties } = this.schema;
    return properties !== undefined && Object.hasOwn(properties, key) ? properties[key] : undefined;
  }

  override get(name: Value): Value | undefined {
    if (typeof name !== 'string') return undefined;
    spend(8 + name.length);
    const key = this.#isStruct ? unescapeName(name) : name;
    const schema = this.#schemaOf(key);
    const value = Object.hasOwn(this.json, key) ? this.json[key] : undefined;
    return value === undefined || schema === undefined
      ? undefined
      : schemaValue(value, schema, isFloatAt(this.json, key));
  }

  /** Fields that no schema names are compared as they are. */
  override equals(other: CelMap): boolean {
    if (!(other instanceof SchemaMap)) return super.equals(other);
    return this.keys().every((key) => {
      const [mine, theirs] = [this.json[key], Object.hasOwn(other.json, key) ? other.json[key] : undefined];
      const schema = this.#schemaOf(key);
      if (theirs === undefined) return false;
      return schema === undefined
        ? meteredEqual(mine, theirs)
        : equal(schemaValue(mine!, schema), schemaValue(theirs, schema));
    });
  }
}

const SECONDS = 1_000_000_000n;

function bytesOf(base64: string): Uint8Array {
  spend(base64.length >> 1);
  allocate(200 + base64.length);
  try {
    return fromBase64(base64);
  } catch {
    spend(2000);
    throw new Fault(`Invalid byte formatted string ${base64}`);
  }
}

function base64Of(bytes: Uint8Array): string {
  allocate(4 * bytes.length);
  return toBase64(bytes);
}

function textValue(text: string, format: string | undefined): Value {
  switch (format) {
    case 'duration': {
      spend(100 + 30 * text.length);
      const nanos = parseDuration(text) ?? longDuration(text);
      if (nanos === undefined) throw new Fault(`Invalid duration ${text}`);
      return new Duration(nanos);
    }
    case 'date':
    case 'date-time': {
      spend(400 + text.length);
      const nanos = parseTimestamp(format === 'date' ? `${text}T00:00:00Z` : text.replace(' ', 'T'));
      if (nanos === undefined) throw new Fault(`Invalid ${format} formatted string ${text}`);
      return new Timestamp(nanos);
    }
    case 'byte':
      return bytesOf(text);
    default:
      return text;
  }
}

const LONG_UNITS: readonly (readonly [RegExp, bigint])[] = [
  [/^w(k|eeks?)?$/, 604_800n],
  [/^d(ays?)?$/, 86_400n],
  [/^h(rs?|ours?)?$/, 3600n],
  [/^m(ins?|inutes?)?$/, 60n],
  [/^s(ecs?|econds?)?$/, 1n],
];

/** `2 days`, as OpenAPI's duration format allows. */
function longDuration(text: string): bigint | undefined {
  let total: bigint | undefined;
  for (const [, count = '0', word = ''] of text.matchAll(/(\d+)\s*([A-Za-z]*)/g)) {
    if (count.length > 30) return undefined;
    const unit = LONG_UNITS.find(([pattern]) => pattern.test(word.toLowerCase()));
    if (unit !== undefined) total = (total ?? 0n) + BigInt(count) * unit[1] * SECONDS;
  }
  return total;
}

function numberValue(json: number | bigint, type: string | undefined): Value {
  if (type === 'number') return Number(json);
  return typeof json === 'bigint' ? json : BigInt(Math.trunc(json));
}

/** A value of a structural schema, which it has been validated by. */
export function schemaValue(json: JsonValue, schema: Structural, isFloat = false): Value {
  if (isFloat && schema['x-kubernetes-int-or-string'] === true)
    throw new Fault('invalid data, expected XIntOrString value to be either a string or integer');
  if (isFloat && schema.type === 'integer') throw new Fault('invalid data, expected int, got float64');
  if (json === null) {
    if (schema.nullable === true) return null;
    throw new Fault('invalid data, got null for schema with nullable=false');
  }
  if (schema['x-kubernetes-int-or-string'] === true) return dynValue(json);
  if (schema.type === 'object' && isObject(json)) {
    return new SchemaMap(json, schema['x-kubernetes-embedded-resource'] === true ? withTypeMeta(schema) : schema);
  }
  if (schema.type === 'array' && Array.isArray(json) && schema.items !== undefined) return listValue(json, schema);
  if (schema.type === 'string' && typeof json === 'string') return textValue(json, schema.format);
  if (typeof json === 'number' || typeof json === 'bigint') return numberValue(json, schema.type);
  return dynValue(json);
}

/** A value as JSON. Throws a {@link Fault} for values that have none. */
export function toJson(value: Value): JsonValue {
  allocate(100 + (typeof value === 'string' ? 2 * value.length : 0));
  if (value === null || typeof value === 'boolean' || typeof value === 'string' || typeof value === 'number')
    return value;
  if (typeof value === 'bigint') return Number.isSafeInteger(Number(value)) ? Number(value) : value;
  if (value instanceof Uint) return toJson(value.value);
  if (value instanceof CelList) return value.toArray().map(toJson);
  if (value instanceof CelMap) {
    const out: JsonObject = {};
    for (const key of value.keys()) setKey(out, toJson(String(key)) as string, toJson(value.get(key)!));
    return out;
  }
  if (value instanceof Timestamp) return formatTimestamp(value);
  if (value instanceof Duration) return formatDuration(value);
  if (value instanceof Uint8Array) return base64Of(value);
  throw new Fault('unsupported conversion to JSON');
}
