import { allocate, spend } from '../../util/work-meter.ts';
import type { CelType } from './types.ts';

/**
 * Values of CEL at run time. int is bigint, double is number, string, bool and null are themselves, bytes is
 * Uint8Array; the others are the classes below.
 */
export type Value =
  | boolean
  | bigint
  | number
  | string
  | null
  | Uint8Array
  | Uint
  | Timestamp
  | Duration
  | CelList
  | CelMap
  | Optional
  | TypeValue
  | Opaque;

/** Steps of one `throw`. */
export const THROW_STEPS = 300;
/** Bytes of a list's slot, and of a slot with a value that is made for it. */
const SLOT_BYTES = 8;
export const ITEM_BYTES = 32;
const ENTRY_BYTES = 120;

/**
 * What evaluation of an expression fails with; thrown, and taken up again by `&&`, `||` and comprehensions. No Error:
 * faults are everyday values, and stacks are dear.
 */
export class Fault {
  readonly message: string;

  constructor(message: string) {
    spend(THROW_STEPS + (message.length >> 2));
    this.message = message;
  }
}

/** Ends an evaluation as a panic does upstream: unlike a {@link Fault}, nothing in the expression takes it up. */
export class Abort {
  readonly message: string;

  constructor(message: string) {
    this.message = message;
  }
}

/** Two values cannot be compared. `==` fails with it, while `!=` is true. */
export class Incomparable extends Fault {}

/** No function or operator takes arguments of these types. */
export class NoOverload extends Fault {}

export const noOverload = () => new NoOverload('no such overload');

export class Uint {
  readonly value: bigint;

  constructor(value: bigint) {
    this.value = value;
  }
}

/** A moment, in nanoseconds since 1970. */
export class Timestamp {
  readonly nanos: bigint;

  constructor(nanos: bigint) {
    this.nanos = nanos;
  }
}

/** A length of time in nanoseconds. */
export class Duration {
  readonly nanos: bigint;

  constructor(nanos: bigint) {
    this.nanos = nanos;
  }
}

export class TypeValue {
  readonly name: string;

  constructor(name: string) {
    this.name = name;
  }
}

export class Optional {
  readonly #value: Value | undefined;

  /** `undefined` for none. */
  constructor(value: Value | undefined) {
    this.#value = value;
  }

  get present(): boolean {
    return this.#value !== undefined;
  }

  get value(): Value {
    if (this.#value === undefined) throw new Fault('optional.none() dereference');
    return this.#value;
  }
}
export const NONE = new Optional(undefined);

/** A value of a library: quantities, addresses, the authorizer. */
export abstract class Opaque {
  abstract readonly type: CelType;
  abstract equals(other: Opaque): boolean;
  /** Go's name of its type, if a Go map cannot look it up. */
  get unhashableType(): string | undefined {
    return undefined;
  }
  /** Size as the cost of comparing sees it. */
  get size(): number {
    return 1;
  }
  /** Characters that a function of it may have to read. */
  get textLength(): number {
    return 0;
  }
}

export abstract class CelList implements Iterable<Value> {
  abstract readonly size: number;
  /** `index` is within bounds. */
  abstract at(index: number): Value;
  /** Whether it stands for a Go slice, which takes only int indexes and compares only with lists. */
  get isTyped(): boolean {
    return false;
  }

  *[Symbol.iterator](): Iterator<Value> {
    for (let i = 0; i < this.size; i++) {
      spend(5);
      yield this.at(i);
    }
  }

  /** A copy of the items from `from` up to `to`. */
  toArray(from = 0, to: number = this.size): Value[] {
    allocate((to - from) * ITEM_BYTES);
    // Unlike an ArrayList, this list computes each item.
    spend((to - from) * 10);
    const items: Value[] = [];
    for (let i = from; i < to; i++) items.push(this.at(i));
    return items;
  }

  /** Whether an item is equal to the value. */
  includes(value: Value): boolean {
    for (const item of this) if (equal(item, value)) return true;
    return false;
  }

  /** Equality with a list of the same size. As upstream, items that cannot be compared count as equal. */
  equals(other: CelList): boolean {
    for (let i = 0; i < this.size; i++) if (equality(this.at(i), other.at(i)) === false) return false;
    return true;
  }

  concat(other: CelList): CelList {
    return new ArrayList(this.toArray().concat(other.toArray()));
  }
}

export class ArrayList extends CelList {
  readonly items: Value[];

  constructor(items: Value[]) {
    super();
    this.items = items;
  }

  get size(): number {
    return this.items.length;
  }

  at(index: number): Value {
    return this.items[index]!;
  }

  /** Upstream's own lists put the value on the left, and {@link equality} is not symmetric. */
  override includes(value: Value): boolean {
    for (const item of this) if (equal(value, item)) return true;
    return false;
  }

  override toArray(from = 0, to: number = this.size): Value[] {
    allocate(ITEM_BYTES + (to - from) * SLOT_BYTES);
    return this.items.slice(from, to);
  }

  /** Appends in place: only for an accumulator that nothing else refers to. */
  push(value: Value): void {
    allocate(ITEM_BYTES);
    this.items.push(value);
  }
}

/** Strings that a function has taken out of a text: a Go list of strings, which upstream does not take for claims. */
export class TextList extends ArrayList {
  override concat(other: CelList): CelList {
    return other.size === 0 ? this : super.concat(other);
  }
}

export abstract class CelMap {
  abstract readonly size: number;
  abstract get(key: Value): Value | undefined;
  abstract keys(): Iterable<Value>;
  /** Name of its struct type; `undefined` for maps. */
  get typeName(): string | undefined {
    return undefined;
  }

  /** Whether it stands for a Go map or struct, which compares only with maps. */
  get isTyped(): boolean {
    return false;
  }

  has(key: Value): boolean {
    return this.get(key) !== undefined;
  }

  equals(other: CelMap): boolean {
    for (const key of this.keys()) {
      const theirs = other.get(key);
      if (theirs === undefined || equality(this.get(key)!, theirs) === false) return false;
    }
    return true;
  }
}

/** A form of a map key that is equal for equal keys, whatever their number types. */
function canonicalKey(key: Value): string {
  spend(15 + (typeof key === 'string' ? key.length >> 2 : 0));
  if (typeof key === 'string') return `s${key}`;
  if (typeof key === 'boolean') return `b${key}`;
  if (typeof key === 'bigint') return `n${key}`;
  if (key instanceof Uint) return `n${key.value}`;
  if (typeof key === 'number') return Number.isInteger(key) ? `n${BigInt(key)}` : `d${key}`;
  throw new Fault(`unsupported key type: ${typeName(key)}`);
}

export class EntryMap extends CelMap {
  readonly #entries = new Map<string, [Value, Value]>();
  readonly #typeName: string | undefined;

  constructor(entries: Iterable<readonly [Value, Value]> = [], typeName?: string) {
    super();
    allocate(2 * ENTRY_BYTES);
    this.#typeName = typeName;
    for (const [key, value] of entries) this.set(key, value);
  }

  override get typeName(): string | undefined {
    return this.#typeName;
  }

  get size(): number {
    return this.#entries.size;
  }

  get(key: Value): Value | undefined {
    const isKey = typeof key !== 'object' || key instanceof Uint;
    return isKey ? this.#entries.get(canonicalKey(key))?.[1] : undefined;
  }

  *keys(): Iterable<Value> {
    for (const [key] of this.#entries.values()) yield key;
  }

  copy(): EntryMap {
    return new EntryMap(this.#entries.values(), this.#typeName);
  }

  /** Sets in place: only for a map that nothing else refers to yet. The last value of a key counts. */
  set(key: Value, value: Value): void {
    allocate(ENTRY_BYTES + (typeof key === 'string' ? 2 * key.length : 0));
    this.#entries.set(canonicalKey(key), [key, value]);
  }

  /** Inserts in place: only for an accumulator that nothing else refers to. */
  insert(key: Value, value: Value): void {
    if (this.has(key)) throw new Fault(`insert failed: key ${plainText(key)} already exists`);
    this.set(key, value);
  }
}

/** The name of a value's type, as `type()` and messages show it. */
export function typeName(value: Value): string {
  switch (typeof value) {
    case 'boolean':
      return 'bool';
    case 'bigint':
      return 'int';
    case 'number':
      return 'double';
    case 'string':
      return 'string';
    default:
      return objectTypeName(value);
  }
}

function objectTypeName(value: Exclude<Value, boolean | bigint | number | string>): string {
  if (value === null) return 'null_type';
  if (value instanceof Uint8Array) return 'bytes';
  if (value instanceof Uint) return 'uint';
  if (value instanceof CelList) return 'list';
  if (value instanceof CelMap) return value.typeName ?? 'map';
  if (value instanceof Timestamp) return 'google.protobuf.Timestamp';
  if (value instanceof Duration) return 'google.protobuf.Duration';
  if (value instanceof Optional) return 'optional_type';
  return value instanceof TypeValue ? 'type' : value.type.name;
}

/** Go's name for the type of a scalar, as messages show it: `types.Int`. */
export const goValueType = (value: Value): string =>
  `types.${typeName(value).replace(/^./, (first) => first.toUpperCase())}`;

/** Joins strings, once the meter has allowed the result. */
export function joined(parts: readonly string[], separator: string): string {
  spend(10 * parts.length);
  allocate(2 * parts.reduce((sum, part) => sum + part.length + separator.length, 0));
  return parts.join(separator);
}

/** A value as Go's `%v` prints it in messages. */
export function plainText(value: Value): string {
  if (value instanceof Uint) return String(value.value);
  if (value instanceof CelList) return `[${joined(value.toArray().map(plainText), ', ')}]`;
  if (value instanceof TypeValue) return value.name;
  return String(value);
}

export const isNumeric = (value: Value): value is bigint | number | Uint =>
  typeof value === 'bigint' || typeof value === 'number' || value instanceof Uint;
const numberOf = (value: bigint | number | Uint): bigint | number => (value instanceof Uint ? value.value : value);

/** Order of two numbers; an integer beside a double counts as the nearest double, as in cel-go. NaN has none. */
function orderNumbers(a: bigint | number, b: bigint | number): number {
  if (typeof a === typeof b) return a < b ? -1 : a > b ? 1 : a === b ? 0 : Number.NaN;
  return orderNumbers(Number(a), Number(b));
}

function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  spend(Math.min(a.length, b.length));
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}

export const equal = (a: Value, b: Value): boolean => equality(a, b) === true;

/**
 * Equality of CEL: numbers compare by value across their types; values of other types are different. Undefined if `a` is a
 * library's value and `b` is of another type, other than null.
 */
export function equality(a: Value, b: Value): boolean | undefined {
  spend(typeof a === 'string' ? 2 + (a.length >> 5) : 4);
  if (typeof a === 'string' || typeof a === 'boolean' || a === null) return a === b;
  if (isNumeric(a)) return isNumeric(b) && orderNumbers(numberOf(a), numberOf(b)) === 0;
  if (a instanceof CelList) return b instanceof CelList && a.size === b.size && a.equals(b);
  if (a instanceof CelMap) return b instanceof CelMap && a.size === b.size && a.equals(b);
  if (a instanceof Uint8Array) return b instanceof Uint8Array && equalBytes(a, b);
  if (a instanceof Timestamp) return b instanceof Timestamp && a.nanos === b.nanos;
  if (a instanceof Duration) return b instanceof Duration && a.nanos === b.nanos;
  if (a instanceof TypeValue) return b instanceof TypeValue && a.name === b.name;
  if (a instanceof Optional) {
    if (!(b instanceof Optional) || a.present !== b.present) return false;
    return !a.present || equality(a.value, b.value);
  }
  spend(100 + 10 * (a.textLength + (b instanceof Opaque ? b.textLength : 0)));
  if (b === null) return false;
  return b instanceof Opaque && a.type.name === b.type.name ? a.equals(b) : undefined;
}

const order = <T>(a: T, b: T): number => (a < b ? -1 : a > b ? 1 : 0);

function compareBytes(a: Uint8Array, b: Uint8Array): number {
  spend(Math.min(a.length, b.length) >> 1);
  for (let i = 0; i < a.length && i < b.length; i++) if (a[i] !== b[i]) return order(a[i]!, b[i]!);
  return order(a.length, b.length);
}

/** Whether a string has code points of two code units. */
export function hasPairs(text: string): boolean {
  spend(text.length >> 4);
  return /[\ud800-\udbff]/.test(text);
}

/** Strings compare as their UTF-8 does; JavaScript's own order is that of UTF-16. */
function compareStrings(a: string, b: string): number {
  if (!hasPairs(a) && !hasPairs(b)) return order(a, b);
  spend(Math.min(a.length, b.length));
  let at = 0;
  while (at < a.length && a.charCodeAt(at) === b.charCodeAt(at)) at++;
  return order(a.codePointAt(at) ?? -1, b.codePointAt(at) ?? -1);
}

/** Order of two values of ordered types: below, at or above zero. Throws a {@link Fault} for others. */
export function compare(a: Value, b: Value): number {
  spend(6);
  if (isNumeric(a) && isNumeric(b)) {
    const found = orderNumbers(numberOf(a), numberOf(b));
    if (Number.isNaN(found)) throw new Fault('NaN values cannot be ordered');
    return found;
  }
  if (typeof a === 'string' && typeof b === 'string') return compareStrings(a, b);
  if (typeof a === 'boolean' && typeof b === 'boolean') return order(a, b);
  if (a instanceof Timestamp && b instanceof Timestamp) return order(a.nanos, b.nanos);
  if (a instanceof Duration && b instanceof Duration) return order(a.nanos, b.nanos);
  if (a instanceof Uint8Array && b instanceof Uint8Array) return compareBytes(a, b);
  throw noOverload();
}

/** Code points of a string, or members of an aggregate; 1 for every other value. */
export function sizeOf(value: Value): number {
  if (typeof value === 'string') return codePoints(value);
  if (value instanceof Uint8Array) return value.length;
  if (value instanceof CelList || value instanceof CelMap || value instanceof Opaque) return value.size;
  if (value instanceof Optional && value.present) return sizeOf(value.value);
  return 1;
}

function codePoints(text: string): number {
  if (!hasPairs(text)) return text.length;
  spend(text.length >> 1);
  let pairs = 0;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit >= 0xd800 && unit < 0xdc00) pairs++;
  }
  return text.length - pairs;
}

/** Whether a value may be an argument of that type, as far as the outermost type tells. */
export function fits(value: Value, type: CelType): boolean {
  switch (type.kind) {
    case 'dyn':
    case 'param':
      return true;
    case 'list':
      return value instanceof CelList;
    case 'map':
      return value instanceof CelMap && value.typeName === undefined;
    case 'type':
      return value instanceof TypeValue;
    default:
      return typeName(value) === type.name;
  }
}

/** Whether `run` ends without a {@link Fault}. */
export function succeeds(run: () => unknown): boolean {
  try {
    run();
    return true;
  } catch (error) {
    if (error instanceof Fault) return false;
    throw error;
  }
}
