import {
  CelList,
  CelMap,
  Fault,
  goValueType,
  isNumeric,
  NONE,
  Opaque,
  Optional,
  plainText,
  typeName,
  Uint,
  type Value,
} from './values.ts';

/** Selecting fields, and members of lists and maps. All throw a {@link Fault}. */

/** The position that a value names in a list; `undefined` when it names none. */
function position(list: CelList, at: Value): number | undefined {
  if (!isNumeric(at)) throw new Fault(`unsupported index type '${typeName(at)}' in list`);
  const index = at instanceof Uint ? Number(at.value) : Number(at);
  if (!Number.isInteger(index)) throw new Fault(`unsupported index value ${plainText(at)} in list`);
  if (index < 0 || index >= list.size) return undefined;
  if (list.isTyped && typeof at !== 'bigint') throw new Fault(`unsupported index type: ${goValueType(at)}`);
  return index;
}

/** A scalar has no members. */
function find(container: Value, key: Value): Value | undefined {
  if (container instanceof CelMap) return container.get(key);
  if (container instanceof CelList) {
    const index = position(container, key);
    return index === undefined ? undefined : container.at(index);
  }
  return undefined;
}

const wrap = (value: Value | undefined) => (value === undefined ? NONE : new Optional(value));

export function member(operand: Value, field: string): Value {
  if (operand instanceof Optional) return optionalMember(operand, field);
  const value = find(operand, field);
  if (value === undefined) throw new Fault(`no such key: ${field}`);
  return value;
}

export function optionalMember(operand: Value, field: Value): Optional {
  if (operand instanceof Optional) return operand.present ? optionalMember(operand.value, field) : NONE;
  return wrap(find(operand, field));
}

export function isPresent(operand: Value, field: string): boolean {
  if (operand instanceof Optional) return operand.present && isPresent(operand.value, field);
  return operand instanceof CelMap ? operand.has(field) : find(operand, field) !== undefined;
}

export function elementAt(container: Value, key: Value): Value {
  if (container instanceof Optional) return optionalMember(container, key);
  if (key instanceof Opaque) throw new Fault(`invalid qualifier type: cel.${typeName(key).split('.').at(-1)}`);
  const value = find(container, key);
  if (value !== undefined) return value;
  if (container instanceof CelList) throw new Fault(`index out of bounds: ${plainText(key)}`);
  throw new Fault(`no such key: ${plainText(key)}`);
}
