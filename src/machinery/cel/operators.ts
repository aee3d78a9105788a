import { concatBytes } from '../../util/bytes.ts';
import { allocate } from '../../util/work-meter.ts';
import { checkedDuration, checkedInt, checkedTimestamp, checkedUint } from './library/standard.ts';
import {
  Abort,
  CelList,
  CelMap,
  compare,
  Duration,
  equal,
  equality,
  Fault,
  Incomparable,
  isNumeric,
  NoOverload,
  noOverload,
  Opaque,
  Timestamp,
  Uint,
  type Value,
} from './values.ts';

/** Operators of CEL on values whose types are only known at run time. All throw a {@link Fault}. */

function addTimes(a: Timestamp | Duration, b: Value): Value {
  if (a instanceof Duration && b instanceof Duration) return checkedDuration(a.nanos + b.nanos);
  const isSum = a instanceof Timestamp ? b instanceof Duration : b instanceof Timestamp;
  if (!isSum) throw noOverload();
  return checkedTimestamp(a.nanos + (b as Timestamp | Duration).nanos);
}

function joinBytes(a: Uint8Array, b: Uint8Array): Uint8Array {
  allocate(200 + a.length + b.length);
  return concatBytes([a, b]);
}

export function add(a: Value, b: Value): Value {
  if (typeof a === 'bigint' && typeof b === 'bigint') return checkedInt(a + b);
  if (typeof a === 'string' && typeof b === 'string') {
    allocate(32 + 2 * (a.length + b.length));
    return a + b;
  }
  if (typeof a === 'number' && typeof b === 'number') return a + b;
  if (a instanceof Uint && b instanceof Uint) return checkedUint(a.value + b.value);
  if (a instanceof CelList && b instanceof CelList) return a.concat(b);
  if (a instanceof Timestamp || a instanceof Duration) return addTimes(a, b);
  if (a instanceof Uint8Array && b instanceof Uint8Array) return joinBytes(a, b);
  throw noOverload();
}

function subtract(a: Value, b: Value): Value {
  if (typeof a === 'bigint' && typeof b === 'bigint') return checkedInt(a - b);
  if (typeof a === 'number' && typeof b === 'number') return a - b;
  if (a instanceof Uint && b instanceof Uint) return checkedUint(a.value - b.value);
  if (a instanceof Timestamp && b instanceof Timestamp) return checkedDuration(a.nanos - b.nanos);
  if (a instanceof Timestamp && b instanceof Duration) return checkedTimestamp(a.nanos - b.nanos);
  if (a instanceof Duration && b instanceof Duration) return checkedDuration(a.nanos - b.nanos);
  throw noOverload();
}

function multiply(a: Value, b: Value): Value {
  if (typeof a === 'bigint' && typeof b === 'bigint') return checkedInt(a * b);
  if (typeof a === 'number' && typeof b === 'number') return a * b;
  if (a instanceof Uint && b instanceof Uint) return checkedUint(a.value * b.value);
  throw noOverload();
}

function nonZero(value: bigint, why: string): bigint {
  if (value === 0n) throw new Fault(why);
  return value;
}

function divide(a: Value, b: Value): Value {
  if (typeof a === 'bigint' && typeof b === 'bigint') return checkedInt(a / nonZero(b, 'division by zero'));
  if (typeof a === 'number' && typeof b === 'number') return a / b;
  if (a instanceof Uint && b instanceof Uint) return new Uint(a.value / nonZero(b.value, 'division by zero'));
  throw noOverload();
}

function modulo(a: Value, b: Value): Value {
  if (typeof a === 'bigint' && typeof b === 'bigint') return a % nonZero(b, 'modulus by zero');
  if (a instanceof Uint && b instanceof Uint) return new Uint(a.value % nonZero(b.value, 'modulus by zero'));
  throw noOverload();
}

export function negate(value: Value): Value {
  if (typeof value === 'bigint') return checkedInt(-value);
  if (typeof value === 'number') return -value;
  throw noOverload();
}

/** For a lookup in a map or in a list of constants, which upstream keeps in a Go map. */
export function hashable(value: Value): Value {
  const type = value instanceof Opaque ? value.unhashableType : undefined;
  if (type !== undefined) throw new Abort(`internal error: runtime error: hash of unhashable type ${type}`);
  return value;
}

function contains(value: Value, container: Value): boolean {
  if (container instanceof CelList) return container.includes(value);
  if (container instanceof CelMap && container.typeName === undefined) return container.has(hashable(value));
  throw noOverload();
}

function equalOperands(a: Value, b: Value): boolean {
  const isMismatch =
    a instanceof CelList
      ? a.isTyped && !(b instanceof CelList)
      : a instanceof CelMap && a.isTyped && !(b instanceof CelMap);
  const isEqual = isMismatch && b !== null ? undefined : equality(a, b);
  if (isEqual === undefined) throw noOverload();
  return isEqual;
}

function differ(a: Value, b: Value): boolean {
  try {
    return !equal(a, b);
  } catch (error) {
    if (error instanceof Incomparable) return true;
    throw error;
  }
}

type Binary = (a: Value, b: Value) => Value;

const isInteger = (value: Value): boolean => typeof value === 'bigint' || value instanceof Uint;
const isAddable = (value: Value): boolean =>
  isNumeric(value) || value instanceof CelList || value instanceof Uint8Array;
const isOrdered = (value: Value): boolean =>
  isNumeric(value) || typeof value === 'boolean' || value instanceof Uint8Array;

/** The error names the operator if the left operand's type has neither it nor, like strings and times, methods. */
const operator = (name: string, hasIt: (value: Value) => boolean, run: Binary): Record<string, Binary> => ({
  [name]: (a, b) => {
    if (hasIt(a) || typeof a === 'string' || a instanceof Timestamp || a instanceof Duration) return run(a, b);
    throw new NoOverload(`no such overload: ${name}`);
  },
});

/** Binary operators that evaluate both sides. */
export const BINARY: Readonly<Record<string, Binary>> = {
  ...operator('_+_', isAddable, add),
  ...operator('_-_', isNumeric, subtract),
  ...operator('_*_', isNumeric, multiply),
  ...operator('_/_', isNumeric, divide),
  ...operator('_%_', isInteger, modulo),
  '_==_': equalOperands,
  '_!=_': differ,
  ...operator('_<_', isOrdered, (a, b) => compare(a, b) < 0),
  ...operator('_<=_', isOrdered, (a, b) => compare(a, b) <= 0),
  ...operator('_>_', isOrdered, (a, b) => compare(a, b) > 0),
  ...operator('_>=_', isOrdered, (a, b) => compare(a, b) >= 0),
  '@in': contains,
};
