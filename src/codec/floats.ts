/**
 * Upstream validates a custom resource's `2.0` as a float and its `2` as an integer, and stores both as `2`. A tree cannot
 * tell them apart, so the request's literals are attached to it while it is validated.
 */
import { deepEqual, isObject, type JsonObject, type JsonValue } from '../api/object.ts';
import type { ParsedValue } from './json.ts';

export type Literals = ParsedValue['literals'];
type Key = string | number;
type Marks = Map<object, Set<Key>>;

/** Set only during the synchronous call in {@link withFloats}. */
let marks: Marks | undefined;

/** Whether a member of an object or list is a float64 upstream. */
export function isFloatAt(parent: object, key: Key): boolean {
  const value = (parent as Record<Key, unknown>)[key];
  return typeof value === 'number' && (!Number.isSafeInteger(value) || marks?.get(parent)?.has(key) === true);
}

/** Runs `validate` with the literals attached, except to unchanged top-level fields, which may not be the request's. */
export function withFloats<T>(
  literals: Literals | undefined,
  object: JsonObject,
  old: JsonObject | undefined,
  validate: () => T,
): T {
  if (literals === undefined || literals.size === 0) return validate();
  const found: Marks = new Map();
  const visit = (parent: object, key: Key, value: JsonValue | undefined, path: string): void => {
    if (Array.isArray(value)) for (const [i, item] of value.entries()) visit(value, i, item, `${path}[${i}]`);
    else if (isObject(value)) for (const name of Object.keys(value)) visit(value, name, value[name], `${path}.${name}`);
    else if (Number.isSafeInteger(value) && path.length <= MAX_PATH && Number(literals.get(path)) === value)
      found.set(parent, (found.get(parent) ?? new Set<Key>()).add(key));
  };
  for (const [key, value] of Object.entries(object)) if (!deepEqual(value, old?.[key])) visit(object, key, value, key);
  marks = found;
  try {
    return validate();
  } finally {
    marks = undefined;
  }
}

/** Bounds the cost of look-ups in a body with many numbers under a huge key. */
const MAX_PATH = 1024;

/** The first literal that no float64 can hold. */
export const overflowing = (literals: Literals): string | undefined =>
  [...literals.values()].find((literal) => !Number.isFinite(Number(literal)));

/** The literals of a JSON patch, by the paths that its operations write to. */
export function jsonPatchLiterals({ value, literals }: ParsedValue): Literals {
  const moved = new Map<string, string>();
  for (const [at, literal] of literals) {
    const [, index, rest] = /^\[(\d+)\]\.value(.*)$/s.exec(at) ?? [];
    const operation = Array.isArray(value) ? value[Number(index)] : undefined;
    if (!isObject(operation) || operation.op === 'test') continue;
    if (typeof operation.path !== 'string' || operation.path.length > MAX_PATH) continue;
    const path = operation.path
      .replace(/\/(\d+)(?=\/|$)/g, '[$1]')
      .replaceAll('/', '.')
      .replaceAll('~1', '/')
      .replaceAll('~0', '~');
    moved.set(`${path}${rest}`.slice(1), literal);
  }
  return moved;
}
