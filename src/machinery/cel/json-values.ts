import { allocate, spend, temporary } from '../../util/work-meter.ts';
import { isObject, type JsonObject, type JsonValue, setKey, WrittenNumber } from '../api/object.ts';
import { isFloatAt } from '../codec/floats.ts';
import type { Structural } from '../meta/structural.ts';
import { meteredEqual } from '../meta/tree-size.ts';
import { unescapeName, withTypeMeta } from './declarations.ts';
import { formatDuration, formatTimestamp, parseDuration, parseTimestamp } from './library/time.ts';
import {
  ArrayList,
  CelList,
  CelMap,
  Duration,
  equal,
  Fault,
  isNumeric,
  Timestamp,
  Uint,
  type Value,
} from './values.ts';

/** JSON as values of CEL. Members become values when they are looked at. */

/** A value without a schema: whole numbers are int, as in Go's unstructured objects. */
export function dynValue(json: JsonValue): Value {
  if (typeof json === 'number') return Number.isSafeInteger(json) ? BigInt(json) : json;
  if (Array.isArray(json)) return new DynList(json);
  if (json instanceof WrittenNumber) return dynValue(Number(json.literal));
  return isObject(json) ? new DynMap(json) : json;
}

class DynList extends CelList {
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

function keysOf(json: JsonObject): string[] {
  const keys = Object.keys(json);
  // V8 sorts the keys of a large object each time.
  spend(5 + keys.length * (keys.length > 100 ? 50 : 4));
  return keys.filter((key) => json[key] !== undefined);
}

class DynMap extends CelMap {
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

const SET = 'set';
const MAP = 'map';

class SchemaList extends CelList {
  readonly json: readonly JsonValue[];
  readonly schema: Structural;

  constructor(json: readonly JsonValue[], schema: Structural) {
    super();
    this.json = json;
    this.schema = schema;
  }

  get size(): number {
    return this.json.length;
  }

  at(index: number): Value {
    return schemaValue(this.json[index]!, this.schema.items!, isFloatAt(this.json, index));
  }

  get #listType(): string | undefined {
    return this.schema['x-kubernetes-list-type'];
  }

  /** Whether two items are the same one: equal in a set, with equal keys in a map list. */
  #isSame(a: Value, b: Value): boolean {
    if (this.#listType === SET) return equal(a, b);
    const keys = this.schema['x-kubernetes-list-map-keys'] ?? [];
    if (!(a instanceof CelMap && b instanceof CelMap)) return false;
    return keys.every((key) => {
      const [x, y] = [a.get(key), b.get(key)];
      return x === undefined || y === undefined ? x === y : equal(x, y);
    });
  }

  /** A text that the same items share. */
  #hash(item: Value): string {
    if (this.#listType === SET || !(item instanceof CelMap)) return hashOf(item);
    return (this.schema['x-kubernetes-list-map-keys'] ?? []).map((key) => hashOf(item.get(key) ?? null)).join();
  }

  /** Returns a function that finds the position of an item in `items`, or else appends it if `add` is set. */
  #finder(items: Value[]): (item: Value, add: boolean) => number | undefined {
    allocate(items.length * 100);
    const positions = Map.groupBy(items.keys(), (i) => this.#hash(items[i]!));
    return (item, add) => {
      const hash = this.#hash(item);
      const candidates = positions.get(hash) ?? [];
      const found = candidates.find((i) => this.#isSame(items[i]!, item));
      if (found !== undefined || !add) return found;
      allocate(100);
      candidates.push(items.push(item) - 1);
      positions.set(hash, candidates);
      return undefined;
    };
  }

  override equals(other: CelList): boolean {
    if (this.#listType !== SET && this.#listType !== MAP) return super.equals(other);
    return temporary(() => {
      const mine = this.toArray();
      const find = this.#finder(mine);
      return other.toArray().every((item) => {
        const at = find(item, false);
        return at !== undefined && equal(mine[at]!, item);
      });
    });
  }

  override concat(other: CelList): CelList {
    if (this.#listType !== SET && this.#listType !== MAP) return super.concat(other);
    const out = this.toArray();
    const find = this.#finder(out);
    for (const item of other) {
      const at = find(item, true);
      if (at !== undefined) out[at] = item;
    }
    return new ArrayList(out);
  }
}

/** A text that equal values share; lists and maps all have the same. */
function hashOf(value: Value): string {
  spend(30 + (typeof value === 'string' ? value.length >> 2 : 0));
  if (isNumeric(value)) return String(Number(value instanceof Uint ? value.value : value));
  if (value instanceof Timestamp || value instanceof Duration) return String(value.nanos);
  return typeof value === 'object' ? '' : String(value);
}

class SchemaMap extends CelMap {
  readonly json: JsonObject;
  readonly schema: Structural;
  readonly #isStruct: boolean;

  constructor(json: JsonObject, schema: Structural) {
    super();
    this.json = json;
    this.schema = schema;
    this.#isStruct = !isObject(schema.additionalProperties);
  }

  override get typeName(): string | undefined {
    return this.#isStruct ? 'object' : undefined;
  }

  get size(): number {
    return keysOf(this.json).length;
  }

  #schemaOf(key: string): Structural | undefined {
    if (!this.#isStruct) return this.schema.additionalProperties as Structural;
    const { properties } = this.schema;
    return properties !== undefined && Object.hasOwn(properties, key) ? properties[key] : undefined;
  }

  get(name: Value): Value | undefined {
    if (typeof name !== 'string') return undefined;
    spend(8 + name.length);
    const key = this.#isStruct ? unescapeName(name) : name;
    const schema = this.#schemaOf(key);
    const value = Object.hasOwn(this.json, key) ? this.json[key] : undefined;
    return value === undefined || schema === undefined
      ? undefined
      : schemaValue(value, schema, isFloatAt(this.json, key));
  }

  keys(): string[] {
    return keysOf(this.json);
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
  let binary: string;
  try {
    binary = atob(base64);
  } catch {
    spend(2000);
    throw new Fault(`Invalid byte formatted string ${base64}`);
  }
  const bytes = new Uint8Array(binary.length);
  for (let i = 0; i < bytes.length; i++) bytes[i] = binary.charCodeAt(i);
  return bytes;
}

function base64Of(bytes: Uint8Array): string {
  allocate(4 * bytes.length);
  let binary = '';
  for (let i = 0; i < bytes.length; i += 4096) binary += String.fromCharCode(...bytes.subarray(i, i + 4096));
  return btoa(binary);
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
  if (schema.type === 'array' && Array.isArray(json) && schema.items !== undefined) return new SchemaList(json, schema);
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
