import { deepCopy, isObject, type JsonObject, type JsonValue, setKey } from '../api/object.ts';
import { treeSize } from './tree-size.ts';

/** A rule of `x-kubernetes-validations`, as the API has it. */
export interface ValidationRule {
  rule: string;
  message?: string;
  messageExpression?: string;
  reason?: string;
  fieldPath?: string;
  optionalOldSelf?: boolean;
}

/** A structural schema: `openAPIV3Schema` of a CustomResourceDefinition version, as the API has it. */
export interface Structural {
  type?: string;
  format?: string;
  nullable?: boolean;
  default?: JsonValue;
  properties?: Record<string, Structural>;
  additionalProperties?: boolean | Structural;
  items?: Structural;
  required?: string[];
  enum?: JsonValue[];
  pattern?: string;
  minLength?: number;
  maxLength?: number;
  minItems?: number;
  maxItems?: number;
  uniqueItems?: boolean;
  minProperties?: number;
  maxProperties?: number;
  minimum?: number;
  maximum?: number;
  exclusiveMinimum?: boolean;
  exclusiveMaximum?: boolean;
  multipleOf?: number;
  allOf?: Structural[];
  anyOf?: Structural[];
  oneOf?: Structural[];
  not?: Structural;
  'x-kubernetes-preserve-unknown-fields'?: boolean;
  'x-kubernetes-embedded-resource'?: boolean;
  'x-kubernetes-int-or-string'?: boolean;
  'x-kubernetes-list-type'?: string;
  'x-kubernetes-list-map-keys'?: string[];
  'x-kubernetes-map-type'?: string;
  'x-kubernetes-validations'?: ValidationRule[];
}

const TYPE_META = new Set(['apiVersion', 'kind', 'metadata']);

const property = (schema: Structural, key: string): Structural | undefined =>
  schema.properties !== undefined && Object.hasOwn(schema.properties, key) ? schema.properties[key] : undefined;
/** Schema of the values of a map; `{}` where any value is allowed, `undefined` where the schema is no map. */
function mapValues(schema: Structural): Structural | undefined {
  const values = schema.additionalProperties;
  if (values === undefined || values === false) return undefined;
  return values === true ? { 'x-kubernetes-preserve-unknown-fields': true } : values;
}

/** Paths of unknown fields are reported up to this length in all: one long key can be part of each. */
export const MAX_UNKNOWN_BYTES = 256 << 10;

class Pruner {
  readonly unknown: string[] = [];
  #room = MAX_UNKNOWN_BYTES;

  /** `preserve`: fields that no schema names are kept (only their known parts are pruned). */
  prune(
    value: JsonValue | undefined,
    schema: Structural | undefined,
    path: string,
    root: boolean,
    preserve = false,
  ): void {
    const keep = preserve || schema?.['x-kubernetes-preserve-unknown-fields'] === true;
    if (Array.isArray(value)) {
      for (const [i, item] of value.entries()) this.prune(item, schema?.items, `${path}[${i}]`, false, keep);
    } else if (isObject(value)) {
      for (const key of Object.keys(value)) this.#field(value, key, schema, path, root, keep);
    }
  }

  #field(
    object: JsonObject,
    key: string,
    schema: Structural | undefined,
    path: string,
    root: boolean,
    keep: boolean,
  ): void {
    if ((root || schema?.['x-kubernetes-embedded-resource'] === true) && TYPE_META.has(key)) return;
    const at = path === '' ? key : `${path}.${key}`;
    const known = schema === undefined ? undefined : (property(schema, key) ?? mapValues(schema));
    if (known !== undefined) this.prune(object[key], known, at, false);
    else if (!keep) {
      if (this.#room >= 0) this.unknown.push(at);
      this.#room -= at.length;
      delete object[key];
    }
  }
}

/**
 * Removes, in place, every field that the schema does not name, and returns their paths, sorted. `kind`, `apiVersion`
 * and `metadata` of the object (`root`) and of embedded resources stay.
 */
export function prune(object: JsonValue, schema: Structural | undefined, root = true): string[] {
  const pruner = new Pruner();
  pruner.prune(object, schema, '', root);
  return pruner.unknown.sort();
}

/** The schema of a member of an object: of the property, or of the values of a map. */
const memberOf = (schema: Structural | undefined, key: string): Structural | undefined =>
  schema === undefined ? undefined : (property(schema, key) ?? mapValues(schema));

/** Whether a value is a null where none may be. */
const isForbiddenNull = (value: JsonValue | undefined, schema: Structural | undefined): schema is Structural =>
  value === null && schema !== undefined && schema.nullable !== true;

/**
 * Removes, in place, nulls where the schema is not nullable and has no default to take their place. In a list they
 * stay, for validation to refuse.
 */
export function dropNulls(value: JsonValue | undefined, schema: Structural | undefined): void {
  if (schema === undefined) return;
  if (Array.isArray(value)) {
    for (const item of value) dropNulls(item, schema.items);
    return;
  }
  if (!isObject(value)) return;
  for (const key of Object.keys(value)) {
    const known = memberOf(schema, key);
    if (isForbiddenNull(value[key], known) && known.default === undefined && isTyped(schema, key)) delete value[key];
    else dropNulls(value[key], known);
  }
}

/** Maps of any values take nulls as well. */
const isTyped = (schema: Structural, key: string) =>
  property(schema, key) !== undefined || isObject(schema.additionalProperties);

/** What a value counts beside its JSON, since `{}` takes far more memory than two bytes. */
const VALUE_BYTES = 8;
const NONE: readonly string[] = [];

const defaulted = new WeakMap<Structural, readonly string[]>();

/** Names of the properties that have a default. */
function defaultedProperties(schema: Structural): readonly string[] {
  const { properties } = schema;
  if (properties === undefined) return NONE;
  let names = defaulted.get(schema);
  if (names === undefined) {
    names = Object.keys(properties).filter((name) => properties[name]!.default !== undefined);
    defaulted.set(schema, names.length === 0 ? NONE : names);
  }
  return names;
}

/** A null where the schema is not nullable counts as absent. */
const takesDefault = (value: JsonValue | undefined, schema: Structural): boolean =>
  schema.default !== undefined && (value === undefined || isForbiddenNull(value, schema));

/** Calls `visit` for each member that a value has, or gets by default, until that returns false. */
function everyMember(
  value: JsonValue | undefined,
  schema: Structural,
  visit: (member: JsonValue | undefined, schema: Structural, key: string | number) => boolean,
): boolean {
  const { items } = schema;
  if (Array.isArray(value)) return items === undefined || value.every((item, i) => visit(item, items, i));
  if (!isObject(value)) return true;
  const present = Object.keys(value).every((key) => {
    const known = value[key] === undefined ? undefined : memberOf(schema, key);
    return known === undefined || visit(value[key], known, key);
  });
  const isMissing = (key: string): boolean => !Object.hasOwn(value, key) || value[key] === undefined;
  return (
    present &&
    defaultedProperties(schema).every((key) => !isMissing(key) || visit(undefined, schema.properties![key]!, key))
  );
}

/** Whether defaults add at most `limit` bytes to a value. It changes nothing, and stops at the limit. */
export function defaultsFit(root: JsonValue, rootSchema: Structural, limit: number): boolean {
  let room = limit;
  const fits = (value: JsonValue | undefined, schema: Structural, key: string | number): boolean => {
    if (!takesDefault(value, schema)) return everyMember(value, schema, fits);
    const { bytes, values } = treeSize(schema.default);
    room -= bytes + VALUE_BYTES * values + (typeof key === 'string' ? key.length : 0);
    return room >= 0 && everyMember(schema.default, schema, fits);
  };
  return everyMember(root, rootSchema, fits);
}

/** Fills in the defaults of a schema, in place. Ask {@link defaultsFit} first. */
export function applySchemaDefaults(value: JsonValue | undefined, schema: Structural | undefined): void {
  if (schema === undefined) return;
  everyMember(value, schema, (member, known, key) => {
    const filled = takesDefault(member, known) ? deepCopy(known.default!) : member;
    if (filled !== member) setKey(value as JsonObject, String(key), filled!);
    applySchemaDefaults(filled, known);
    return true;
  });
}
