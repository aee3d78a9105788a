/**
 * Built-in objects as values that follow their Go types. Unlike plain JSON, they reject keys and operands of other types,
 * and two structs are equal if their quantities have equal amounts.
 */
import { spend } from '../../util/work-meter.ts';
import { isObject, type JsonObject, type JsonValue } from '../api/object.ts';
import { compareQuantities } from '../api/quantity.ts';
import type { Release } from '../api/releases.ts';
import { type Field, type Message, message, messageName } from '../codec/plan.ts';
import { meteredEqual } from '../meta/tree-size.ts';
import { DynList, DynMap, dynValue, keysOf } from './json-values.ts';
import { type CelMap, Fault, goValueType, type Value } from './values.ts';

const QUANTITY = 'k8s.io.apimachinery.pkg.api.resource.Quantity';

const fieldOf = (plan: Message, name: string): Field | undefined => plan.fields[plan.positions.get(name) ?? -1];

/** The struct that a field holds, or holds a list or map of. */
function structOf(field: Field): Message | undefined {
  const plan = field.scalar === undefined ? message(field.type, field.release) : undefined;
  return plan?.custom || plan?.wraps ? undefined : plan;
}

function elementValue(json: JsonValue, field: Field): Value {
  const plan = structOf(field);
  return plan !== undefined && isObject(json) ? new Struct(json, plan) : dynValue(json);
}

function fieldValue(json: JsonValue, field: Field | undefined): Value {
  if (field === undefined) return dynValue(json);
  if (field.label === 'list' && Array.isArray(json)) return new TypedList(json, field);
  if (field.label === 'map' && isObject(json)) return new TypedMap(json, (value) => elementValue(value, field));
  return elementValue(json, field);
}

type Same = (a: JsonValue, b: JsonValue, key: string) => boolean;

function sameEntries(a: JsonObject, b: JsonObject, same: Same): boolean {
  const keys = keysOf(a);
  if (keys.length !== keysOf(b).length) return false;
  return keys.every((key) => Object.hasOwn(b, key) && b[key] !== undefined && same(a[key]!, b[key], key));
}

const sameStruct = (a: JsonObject, b: JsonObject, plan: Message): boolean =>
  sameEntries(a, b, (x, y, name) => sameField(x, y, fieldOf(plan, name)));

function sameField(a: JsonValue, b: JsonValue, field: Field | undefined): boolean {
  spend(10);
  if (field === undefined || field.scalar !== undefined) return meteredEqual(a, b);
  if (field.label === 'list' && Array.isArray(a) && Array.isArray(b))
    return a.length === b.length && a.every((item, i) => sameElement(item, b[i]!, field));
  if (field.label === 'map' && isObject(a) && isObject(b)) return sameEntries(a, b, (x, y) => sameElement(x, y, field));
  return sameElement(a, b, field);
}

function sameElement(a: JsonValue, b: JsonValue, field: Field): boolean {
  if (field.type === QUANTITY && typeof a === 'string' && typeof b === 'string' && a !== b) {
    spend(500 + 20 * (a.length + b.length));
    return compareQuantities(a, b) === 0;
  }
  const plan = structOf(field);
  return plan !== undefined && isObject(a) && isObject(b) ? sameStruct(a, b, plan) : meteredEqual(a, b);
}

class TypedList extends DynList {
  readonly #field: Field;

  constructor(json: readonly JsonValue[], field: Field) {
    super(json);
    this.#field = field;
  }

  override get isTyped(): boolean {
    return true;
  }

  override at(index: number): Value {
    spend(5);
    return elementValue(this.json[index]!, this.#field);
  }
}

class TypedMap extends DynMap {
  readonly #member: (json: JsonValue, key: string) => Value;

  constructor(json: JsonObject, member: (json: JsonValue, key: string) => Value) {
    super(json);
    this.#member = member;
  }

  override get isTyped(): boolean {
    return true;
  }

  override get(key: Value): Value | undefined {
    if (typeof key !== 'string') throw new Fault(`unsupported map key type: ${goValueType(key)}`);
    spend(7 + (key.length >> 3));
    const json = Object.hasOwn(this.json, key) ? this.json[key] : undefined;
    return json === undefined ? undefined : this.#member(json, key);
  }
}

class Struct extends TypedMap {
  readonly #plan: Message;

  constructor(json: JsonObject, plan: Message) {
    super(json, (value, name) => fieldValue(value, fieldOf(plan, name)));
    this.#plan = plan;
  }

  override equals(other: CelMap): boolean {
    if (!(other instanceof Struct)) return super.equals(other);
    return this.#plan === other.#plan && sameStruct(this.json, other.json, this.#plan);
  }
}

/** An object of a kind; plain JSON if the kind is not built in. */
export function typedValue(json: JsonObject, groupVersion: string, kind: string, release: Release): Value {
  const name = messageName(groupVersion, kind, release);
  return name === undefined ? dynValue(json) : new Struct(json, message(name, release));
}
