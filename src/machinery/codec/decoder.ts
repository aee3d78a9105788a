/** Decodes a JSON tree field by field into a Go type, as encoding/json does. */

import { base64Fault, toBase64 } from '../../util/base64.ts';
import { isNumeric, throughJson } from '../../util/go-numbers.ts';
import { replaceMany } from '../../util/text-builder.ts';
import {
  EmptyList,
  EmptyMap,
  isObject,
  type JsonObject,
  type JsonValue,
  membersInOrder,
  setKey,
  withPlainNumbers,
} from '../api/object.ts';
import { quote } from '../status/status.ts';
import { RAW_EXTENSION, Refused, readers, readResource, schemaUnions, WrongType } from './custom.ts';
import type { ParsedValue } from './json/json.ts';
import { asWritten, plainValue } from './json/json.ts';
import { LiteralCursor } from './json/literals.ts';
import { jsonTypeName } from './json/type.ts';
import { MAX_FINDINGS, MAX_SHOWN_PATH, ValueBudget } from './limits.ts';
import type { Field, Message, Scalar } from './plan.ts';
import { assemble, goType, message, zeroElement } from './plan.ts';
import { restoredInteger, restoreFault } from './restore.ts';

/** A value of the wrong type; the message is Go's (`json: cannot unmarshal string into Go struct field …`). */
export class DecodeError extends Error {}

/** Only the schemas of CRDs nest this far. Each level takes six stack frames here. */
export const MAX_TYPED_DEPTH = 500;

/** By decoded map of bytes, the keys that were null. They are stored as empty, but field ownership tells the two apart. */
const NULL_BYTES = new WeakMap<JsonObject, Set<string>>();

/** The maps of a decoded object that had null for bytes, as they were sent. Only Secrets and ConfigMaps have such maps. */
export function mapsWithNullBytes(object: JsonObject): JsonObject | undefined {
  for (const field of ['data', 'binaryData']) {
    const map = object[field];
    const keys = isObject(map) ? NULL_BYTES.get(map) : undefined;
    if (keys !== undefined)
      return { [field]: { ...(map as JsonObject), ...Object.fromEntries([...keys].map((key) => [key, null])) } };
  }
  return undefined;
}

interface Options {
  /** The top-level field that is decoded, if not the whole object. */
  at?: string;
  restoring?: boolean;
  zeroes?: ValueBudget;
}

/** Findings of one decoding; paths are kept as pushed pieces and joined only when one is needed. */
export class Decoder {
  readonly #parsed: ParsedValue;
  readonly findings: string[] = [];
  readonly #path: (string | number)[] = [];
  /** One for the root and for each step of the path. */
  readonly #literals: (LiteralCursor | undefined)[];
  /** Fields that are always written can make `{}` a dozen values. */
  readonly #zeroes: ValueBudget;
  /** Fields on the way down with the message that holds each, for Go's error texts. */
  readonly #fields: { owner: Message; field: Field }[] = [];

  /** Whether as {@link restoreTyped} does. */
  readonly #restoring: boolean;
  /** Depth of the value at which `#path` starts. */
  #outerDepth = 0;

  /** Within an occurrence of a repeated key, which is decoded only for its errors and findings. */
  #checking = false;

  constructor(parsed: ParsedValue, { at, restoring = false, zeroes = new ValueBudget(DecodeError) }: Options = {}) {
    this.#parsed = parsed;
    this.#literals = [LiteralCursor.of(parsed.literals)];
    this.#restoring = restoring;
    this.#zeroes = zeroes;
    if (at !== undefined) this.#enter(at);
  }

  #enter(step: string | number): void {
    this.#literals.push(this.#literals[this.#path.length]?.child(step));
    this.#path.push(step);
  }

  #leave(): void {
    this.#literals.pop();
    this.#path.pop();
  }

  /** A decoder whose findings are dropped. */
  #quiet(): Decoder {
    const quiet = new Decoder(plainValue(null), { zeroes: this.#zeroes });
    quiet.#outerDepth = this.#outerDepth + this.#path.length;
    return quiet;
  }

  /** A JSON value as a message that is an object in JSON. Null gives the zero struct. */
  struct(plan: Message, value: JsonValue): JsonObject {
    if (this.#outerDepth + this.#path.length > MAX_TYPED_DEPTH)
      throw new DecodeError(`exceeded max depth of ${MAX_TYPED_DEPTH}`);
    if (value === null) return assemble(plan, [], this.#zeroes);
    if (typeof value !== 'object' || Array.isArray(value)) return this.#wrongType(value, plan.goType);
    const values: (JsonValue | undefined)[] = new Array(plan.fields.length);
    const entries = this.#parsed.entries.size === 0 ? undefined : this.#parsed.entries.get(value);
    if (entries !== undefined) this.#repeatedStruct(plan, entries, values);
    else if (this.#restoring) {
      for (const [key, inner] of inGoOrder(plan, value)) this.#member(plan, key, inner, values);
    } else {
      for (const key in value) {
        const inner = value[key];
        if (inner !== undefined) this.#member(plan, key, inner, values);
      }
    }
    return assemble(plan, values, this.#zeroes);
  }

  #member(plan: Message, key: string, value: JsonValue, values: (JsonValue | undefined)[]): void {
    const position = plan.positions.get(key);
    if (position === undefined) {
      this.#report('unknown', key);
      return;
    }
    const field = plan.fields[position] as Field;
    this.#enter(key);
    this.#fields.push({ owner: plan, field });
    values[position] = this.#field(field, value);
    this.#fields.pop();
    this.#leave();
  }

  /** Go decodes each occurrence of a repeated key into the same place: structs and maps merge, the rest is replaced. */
  #repeatedStruct(
    plan: Message,
    entries: readonly (readonly [string, JsonValue])[],
    values: (JsonValue | undefined)[],
  ): void {
    const occurrences = Map.groupBy(entries, ([key]) => key);
    const wasChecking = this.#checking;
    for (const entry of entries) {
      const [key, value] = entry;
      const all = occurrences.get(key)!;
      if (entry !== all[0] && plan.positions.has(key)) this.#report('duplicate', key);
      this.#checking = wasChecking || all.length > 1;
      this.#member(plan, key, value, values);
    }
    this.#checking = wasChecking;
    if (wasChecking) return;
    const quiet = this.#quiet();
    const copies = new Set<JsonObject>();
    for (const [key, all] of occurrences) {
      const field = plan.fields[plan.positions.get(key) ?? -1];
      if (field === undefined || all.length === 1) continue;
      const merged = all.map(([, value]) => value).reduce((before, after) => merge(before, after, field, copies));
      quiet.#member(plan, key, merged, values);
    }
  }

  #field(f: Field, value: JsonValue): JsonValue | undefined {
    if (value === null) return undefined;
    if (f.label === 'list') return this.#list(f, value);
    if (f.label === 'map') return this.#map(f, value);
    const decoded = this.#element(f, value);
    return isOmitted(f, decoded) ? undefined : (decoded ?? undefined);
  }

  #list(f: Field, value: JsonValue): JsonValue | undefined {
    if (!Array.isArray(value)) return this.#wrongType(value, goType(f));
    if (value.length === 0) return f.always ? [] : new EmptyList();
    const out = value.map((item, i) => {
      this.#enter(i);
      const decoded = item === null ? zeroElement(f, this.#zeroes) : this.#element(f, item);
      this.#leave();
      return decoded;
    });
    return out;
  }

  #map(f: Field, value: JsonValue): JsonValue | undefined {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return this.#wrongType(value, goType(f));
    const repeated = this.#parsed.entries.size === 0 ? undefined : this.#parsed.entries.get(value);
    const out: JsonObject = {};
    const keys = Object.keys(value).filter((key) => value[key] !== undefined);
    if (keys.length === 0) return f.always ? undefined : new EmptyMap();
    if (repeated === undefined) for (const key of keys) this.#entry(f, key, value[key]!, out);
    for (const [key, item] of repeated ?? []) {
      if (Object.hasOwn(out, key)) this.#report('duplicate', key);
      this.#entry(f, key, item, out);
    }
    const ordered = membersInOrder(out);
    if (f.scalar === 'bytes' && NULL_BYTES.has(out)) NULL_BYTES.set(ordered, NULL_BYTES.get(out)!);
    return ordered;
  }

  #entry(f: Field, key: string, item: JsonValue, out: JsonObject): void {
    this.#enter(key);
    if (item === null && f.scalar === 'bytes') NULL_BYTES.set(out, (NULL_BYTES.get(out) ?? new Set()).add(key));
    setKey(out, key, item === null ? zeroElement(f, this.#zeroes) : this.#element(f, item));
    this.#leave();
  }

  /** A value that is not null as the field's type, or as its elements' type. */
  #element(f: Field, value: JsonValue): JsonValue {
    if (f.scalar !== undefined) return this.#scalar(f.scalar, value, f);
    const plan = message(f.type, f.release);
    if (plan.custom) return this.#custom(f, plan, value);
    if (!plan.wraps) return this.struct(plan, value);
    // Go writes an empty list in a map as it read it.
    return Array.isArray(value) && value.length === 0 ? [] : this.#list(plan.wire[0]!, value)!;
  }

  #scalar(type: Scalar, value: JsonValue, f: Field): JsonValue {
    switch (type) {
      case 'string':
        return typeof value === 'string' ? value : this.#wrongType(value, goType(f, true));
      case 'bool':
        return typeof value === 'boolean' ? value : this.#wrongType(value, 'bool');
      case 'bytes':
        if (Array.isArray(value)) return this.#octets(value);
        return typeof value === 'string' ? this.#bytes(value) : this.#wrongType(value, '[]uint8');
      case 'double':
        if (!isNumeric(value)) return this.#wrongType(value, 'float64');
        if (!Number.isFinite(Number(value))) throw this.#error(`number ${this.#literal(value)}`, 'float64');
        // The form that it has after storage, so that an unchanged bound compares equal.
        return throughJson(Number(value));
      default:
        return this.#integer(value, type);
    }
  }

  #bytes(value: string): string {
    try {
      return canonicalBase64(value);
    } catch (error) {
      if (!this.#restoring || !(error instanceof DecodeError)) throw error;
      throw new DecodeError(`error decoding from json: ${error.message}`);
    }
  }

  /** Go takes bytes also as a list of numbers, in which null is 0. */
  #octets(values: readonly JsonValue[]): string {
    const octets = values.map((value) => {
      if (value === null) return 0;
      if (typeof value !== 'number' && typeof value !== 'bigint') return this.#wrongType(value, 'uint8');
      if (this.#restoring) return Number(restoredInteger(value, 'uint8') ?? this.#wrongType(value, 'uint8'));
      const literal = this.#literal(value);
      if (!/^\d+$/.test(literal) || Number(value) > 255) throw this.#error(`number ${literal}`, 'uint8');
      return Number(value);
    });
    return toBase64(Uint8Array.from(octets));
  }

  #integer(value: JsonValue, type: 'int32' | 'int64'): JsonValue {
    if (typeof value !== 'number' && typeof value !== 'bigint') return this.#wrongType(value, type);
    if (this.#restoring) return restoredInteger(value, type) ?? this.#wrongType(value, type);
    const literal = this.#literal(value);
    const fits =
      type === 'int32' ? (Number(value) | 0) === value : typeof value === 'bigint' || Number.isSafeInteger(value);
    if (!fits || literal !== String(value)) throw this.#error(`number ${literal}`, type);
    return value;
  }

  #custom(f: Field, plan: Message, value: JsonValue): JsonValue {
    if (plan.name === RAW_EXTENSION) return this.#raw(value);
    try {
      const read = f.resources ? readResource : readers.get(plan.name);
      if (read !== undefined) return read(value, () => this.#literal(value));
    } catch (error) {
      if (error instanceof Refused) throw new DecodeError(error.message);
      if (error instanceof WrongType) {
        if (this.#restoring) throw new DecodeError(ofValue(jsonTypeName(value), error.goType));
        return this.#wrongType(value, error.goType);
      }
      throw error;
    }
    return this.#schemaUnion(f, value);
  }

  #raw(value: JsonValue): JsonValue {
    if (this.#restoring) return withPlainNumbers(value);
    return asWritten(value, this.#literals[this.#path.length]);
  }

  /** Upstream's own decoders of these types are not strict: what is unknown inside is dropped without a word. */
  #schemaUnion(f: Field, value: JsonValue): JsonValue {
    const union = schemaUnions.get(f.type);
    const form = union?.alternative(value);
    if (union === undefined || form === undefined) throw new DecodeError(union?.refusal ?? `no form for ${f.type}`);
    if (form === 'keep') return value;
    const inner = this.#quiet();
    const plan = message(union.schema);
    return form === 'schema'
      ? inner.struct(plan, value)
      : (value as JsonValue[]).map((item) => inner.struct(plan, item));
  }

  #literal(value: JsonValue): string {
    return this.#literals[this.#path.length]?.literalOf(value) ?? String(value);
  }

  #report(what: 'unknown' | 'duplicate', key: string): void {
    if (this.findings.length >= MAX_FINDINGS) return;
    let path = '';
    for (const step of [...this.#path, key]) {
      if (path.length > MAX_SHOWN_PATH) break;
      path += typeof step === 'number' ? `[${step}]` : (path === '' ? '' : '.') + step.slice(0, MAX_SHOWN_PATH + 1);
    }
    const isCut = path.length > MAX_SHOWN_PATH;
    const finding = `${what} field ${quote(isCut ? `${path.slice(0, MAX_SHOWN_PATH)}...` : path)}`;
    if (isCut || !this.findings.includes(finding)) this.findings.push(finding);
  }

  #wrongType(value: JsonValue, wanted: string): never {
    if (this.#restoring) throw new DecodeError(restoreFault(value, wanted));
    const number = typeof value === 'number' || typeof value === 'bigint';
    const fractional = number && wanted.startsWith('int');
    throw this.#error(fractional ? `number ${this.#literal(value)}` : jsonTypeName(value), wanted);
  }

  #error(what: string, wanted: string): DecodeError {
    const owner = this.#fields.at(-1)?.owner;
    if (owner === undefined) return new DecodeError(ofValue(what, wanted));
    const path = this.#fields.map(({ field }) => `${field.embedded}${field.name}`).join('.');
    return new DecodeError(
      `json: cannot unmarshal ${what} into Go struct field ${owner.goName}.${path} of type ${wanted}`,
    );
  }
}

/** Members in the order of the type's fields, those that it does not know at the end. */
function inGoOrder(plan: Message, value: JsonObject): [string, JsonValue][] {
  const position = ([key]: [string, unknown]) => plan.positions.get(key) ?? plan.fields.length;
  const members = Object.entries(value).filter((member): member is [string, JsonValue] => member[1] !== undefined);
  return members.sort((a, b) => position(a) - position(b));
}

const ofValue = (what: string, wanted: string) => `json: cannot unmarshal ${what} into Go value of type ${wanted}`;

/** Zeroes of what is no pointer are left out; always written ones come back when the object is put together. */
function isOmitted(f: Field, value: JsonValue): boolean {
  if (f.pointer || f.scalar === undefined) return false;
  return value === '' ? f.scalar !== 'bytes' || !f.always : value === false || value === 0 || value === 0n;
}

/** What Go has after decoding `before` and then `after` into the same field. Maps in `copies` are changed in place. */
function merge(before: JsonValue, after: JsonValue, f: Field, copies: Set<JsonObject>): JsonValue {
  if (after === null) return f.pointer || f.label !== 'one' || f.scalar === undefined ? after : before;
  const plan = f.scalar === undefined ? message(f.type, f.release) : undefined;
  if (f.label === 'list' || plan?.custom || plan?.wraps || !isObject(before) || !isObject(after)) return after;
  if (f.label === 'one' && plan === undefined) return after;
  const out: JsonObject = copies.has(before) ? before : { ...before };
  copies.add(out);
  for (const [key, value] of Object.entries(after)) {
    const inner = f.label === 'one' ? plan?.fields[plan.positions.get(key) ?? -1] : undefined;
    const old = Object.hasOwn(before, key) ? before[key] : undefined;
    setKey(
      out,
      key,
      inner === undefined || old === undefined ? (value as JsonValue) : merge(old, value as JsonValue, inner, copies),
    );
  }
  return out;
}

const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;

/** Base64 as Go writes back what it read: line breaks dropped, unused bits cleared. */
export function canonicalBase64(text: string): string {
  const packed = replaceMany(replaceMany(text, '\r', ''), '\n', '');
  if (packed.length % 4 !== 0 || !BASE64.test(packed)) {
    throw new DecodeError(`illegal base64 data at input byte ${base64Fault(text)}`);
  }
  return packed.endsWith('=') ? packed.slice(0, -4) + btoa(atob(packed.slice(-4))) : packed;
}
