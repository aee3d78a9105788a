/**
 * API objects as the Worker handles them: plain JSON trees.
 *
 * Whole numbers beyond 2^53 are `bigint`, every other number is `number`; keys are data, so they are only ever set
 * through {@link setKey} when they come from a client (`__proto__` is a legal annotation key).
 */
export type JsonValue = null | boolean | number | bigint | string | JsonValue[] | JsonObject;
export interface JsonObject {
  [key: string]: JsonValue | undefined;
}

export interface OwnerReference extends JsonObject {
  apiVersion: string;
  kind: string;
  name: string;
  uid: string;
  controller?: boolean;
  blockOwnerDeletion?: boolean;
}

export interface ManagedFieldsEntry extends JsonObject {
  manager?: string;
  operation?: string;
  apiVersion?: string;
  time?: string;
  fieldsType?: string;
  fieldsV1?: JsonObject;
  subresource?: string;
}

export interface ObjectMeta extends JsonObject {
  name?: string;
  generateName?: string;
  namespace?: string;
  uid?: string;
  resourceVersion?: string;
  generation?: number;
  creationTimestamp?: string | null;
  deletionTimestamp?: string;
  deletionGracePeriodSeconds?: number;
  labels?: Record<string, string>;
  annotations?: Record<string, string>;
  finalizers?: string[];
  ownerReferences?: OwnerReference[];
  managedFields?: ManagedFieldsEntry[];
}

/** Any object with TypeMeta and ObjectMeta. */
export interface KubeObject extends JsonObject {
  apiVersion?: string;
  kind?: string;
  metadata: ObjectMeta;
}

/** Sets an own property, also for `__proto__`, which plain assignment would swallow. */
export function setKey(target: JsonObject, key: string, value: JsonValue): void {
  if (key === '__proto__')
    Object.defineProperty(target, key, { value, enumerable: true, configurable: true, writable: true });
  else target[key] = value;
}

/** A map with its keys in the order in which Go writes them. */
export function sortedMap(entries: [string, JsonValue][]): JsonObject {
  entries.sort((a, b) => (a[0] < b[0] ? -1 : a[0] > b[0] ? 1 : 0));
  const out: JsonObject = {};
  for (const [key, value] of entries) setKey(out, key, value);
  return out;
}

/** Whether a value is a JSON object (neither null nor a list). */
export function isObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** `JSON.rawJSON` of ES2026, which TypeScript does not know yet. */
export const { rawJSON } = JSON as unknown as { rawJSON: (text: string) => unknown };

/**
 * A number as its client wrote it: `1.50`, `1e2`. Raw JSON within built-in kinds (a ControllerRevision's data) is given
 * back as it came, so there it stands in the tree in place of a number that would print otherwise.
 */
export class WrittenNumber {
  readonly literal: string;

  constructor(literal: string) {
    this.literal = literal;
  }

  toJSON(): unknown {
    return rawJSON(this.literal);
  }
}

/**
 * A list or map of a built-in kind that a client wrote out empty, where Go's JSON leaves out empty ones. Defaults and
 * validation tell it from none, as Go does; what compares takes them for equal, and {@link omitEmpty} leaves it out.
 */
export class EmptyList extends Array<JsonValue> {
  /** What is made of it is a list like any other. */
  static override get [Symbol.species](): ArrayConstructor {
    return Array;
  }
}
/** See {@link EmptyList}. A struct without fields is a plain `{}`. */
export class EmptyMap {
  [key: string]: JsonValue | undefined;
}

/** Whether Go's JSON leaves the value out: it is one of those, and nothing has been put into it since. */
function isOmitted(value: JsonValue | undefined): boolean {
  if (value instanceof EmptyList) return value.length === 0;
  return value instanceof EmptyMap && Object.keys(value).length === 0;
}

/** The tree as Go's JSON shows it, without the lists and maps that are left out there; shares what has none. */
export function omitEmpty<T extends JsonValue>(value: T): T {
  if (typeof value !== 'object' || value === null) return value;
  // `for…in` would make a string of each index.
  if (Array.isArray(value)) return mapSharing(value, omitEmpty) as T;
  let out: JsonObject | undefined;
  const members = value as JsonObject;
  for (const key in members) {
    const member = members[key];
    if (typeof member !== 'object' || member === null) continue;
    const left = isOmitted(member) ? undefined : omitEmpty(member);
    if (left === member) continue;
    out ??= { ...members };
    if (left === undefined) delete out[key];
    else setKey(out, key, left);
  }
  return (out ?? value) as T;
}

/** As `map`, but returns the list itself if no item changes. */
export function mapSharing(items: JsonValue[], change: (item: JsonValue) => JsonValue): JsonValue[] {
  let out: JsonValue[] | undefined;
  for (let i = 0; i < items.length; i++) {
    const item = change(items[i]!);
    if (item === items[i]) continue;
    out ??= [...items];
    out[i] = item;
  }
  return out ?? items;
}

/** The value with plain numbers in place of {@link WrittenNumber}s; shares what has none. */
export function withPlainNumbers(value: JsonValue): JsonValue {
  if (value instanceof WrittenNumber) return Number(value.literal);
  if (Array.isArray(value)) return value.map(withPlainNumbers);
  if (!isObject(value)) return value;
  const out: JsonObject = {};
  for (const key of Object.keys(value)) setKey(out, key, withPlainNumbers(value[key] ?? null));
  return out;
}

/** The members in the order in which Go writes those of a map; the object itself when they are so already. */
export function membersInOrder(object: JsonObject): JsonObject {
  const keys = Object.keys(object);
  if (keys.every((key, i) => i === 0 || (keys[i - 1] as string) < key)) return object;
  const out: JsonObject = {};
  for (const key of keys.sort()) setKey(out, key, object[key] as JsonValue);
  return out;
}

/** A copy that shares nothing with its source. */
export function deepCopy<T extends JsonValue>(value: T): T {
  if (typeof value !== 'object' || value === null) return value;
  if (value instanceof EmptyList) return EmptyList.from(value.map(deepCopy)) as unknown as T;
  if (Array.isArray(value)) return value.map((v) => deepCopy(v)) as unknown as T;
  if (!isObject(value) || value instanceof WrittenNumber) return value;
  const out: JsonObject = value instanceof EmptyMap ? new EmptyMap() : {};
  for (const key of Object.keys(value)) {
    const v = value[key];
    if (v !== undefined) setKey(out, key, deepCopy(v));
  }
  return out as T;
}

/** The same tree with the keys of every object in order, as Go prints maps. */
export function inKeyOrder<T extends JsonValue | undefined>(value: T): T {
  if (Array.isArray(value)) return value.map(inKeyOrder) as unknown as T;
  if (!isObject(value)) return value;
  const out: JsonObject = {};
  for (const key of Object.keys(value).sort()) setKey(out, key, inKeyOrder(value[key]) as JsonValue);
  return out as T;
}

/**
 * Semantic equality of two trees: key order and absent-versus-undefined do not count, nor whether a list or map of a
 * built-in kind is empty or none.
 */
export function deepEqual(a: JsonValue | undefined, b: JsonValue | undefined): boolean {
  if (a === b) return true;
  if (Array.isArray(a) && Array.isArray(b)) return a.length === b.length && a.every((v, i) => deepEqual(v, b[i]));
  if (isOmitted(a)) return isNone(b);
  if (isOmitted(b)) return isNone(a);
  if (!isObject(a) || !isObject(b)) return false;
  const keys = keysOf(a);
  if (keys.length !== keysOf(b).length) return false;
  return keys.every((k) => Object.hasOwn(b, k) && deepEqual(a[k], b[k]));
}

/** The same for two objects of scalar fields if, and only if, they are {@link deepEqual}. */
export const flatKey = (object: JsonObject): string =>
  JSON.stringify(
    keysOf(object)
      .sort()
      .map((key) => [key, typeof object[key], String(object[key])]),
  );

const keysOf = (object: JsonObject) =>
  Object.keys(object).filter((k) => object[k] !== undefined && !isOmitted(object[k]));

const isNone = (value: JsonValue | undefined) =>
  value === undefined || value === null || isOmitted(value) || (isObject(value) && keysOf(value).length === 0);

/** OpenAPI as this server thinks of it, before it is written as version 2 or 3. */

export interface GroupVersionKind extends JsonObject {
  group: string;
  version: string;
  kind: string;
}
