/**
 * Upstream validates a custom resource's `2.0` as a float and its `2` as an integer, and stores both as `2`. A tree cannot
 * tell them apart, so the request's literals are attached to it while it is validated.
 */
import { deepEqual, isObject, type JsonObject, type JsonValue } from '../../api/object.ts';
import { badRequest } from '../../status/status.ts';
import { LONG_PATHS } from '../limits.ts';
import { type ParsedValue, REQUEST_LIMITS } from './json.ts';
import { LiteralCursor, type Literals } from './literals.ts';

export type { Literals };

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
  const root = LiteralCursor.of(literals);
  if (root === undefined) return validate();
  const found: Marks = new Map();
  const visit = (parent: object, key: Key, value: JsonValue | undefined, above: LiteralCursor): void => {
    const here = above.child(key);
    if (here === undefined) return;
    if (Array.isArray(value)) for (const [i, item] of value.entries()) visit(value, i, item, here);
    else if (isObject(value)) for (const name of Object.keys(value)) visit(value, name, value[name], here);
    else if (Number.isSafeInteger(value) && here.literalOf(value) !== undefined)
      found.set(parent, (found.get(parent) ?? new Set<Key>()).add(key));
  };
  for (const [key, value] of Object.entries(object)) if (!deepEqual(value, old?.[key])) visit(object, key, value, root);
  marks = found;
  try {
    return validate();
  } finally {
    marks = undefined;
  }
}

/** The first literal that no float64 can hold. */
export const overflowing = (literals: Literals): string | undefined =>
  [...literals.values()].find((literal) => !Number.isFinite(Number(literal)));

/** Under a longer pointer, `2.0` is validated as `2`. */
const MAX_POINTER = 1024;

/** The literals of a JSON patch, by the paths that its operations write to. */
export function jsonPatchLiterals({ value, literals }: ParsedValue): Literals {
  const moved = new Map<string, string>();
  let characters = 0;
  let [pointer, path] = ['', ''];
  for (const [at, literal] of literals) {
    const [, index, rest] = /^\[(\d+)\]\.value(.*)$/s.exec(at) ?? [];
    const operation = Array.isArray(value) ? value[Number(index)] : undefined;
    if (!isObject(operation) || operation.op === 'test') continue;
    if (typeof operation.path !== 'string' || operation.path.length > MAX_POINTER) continue;
    characters += operation.path.length;
    if (characters > REQUEST_LIMITS.pathCharacters) throw badRequest(`error decoding patch: ${LONG_PATHS}`);
    if (operation.path !== pointer) [pointer, path] = [operation.path, pathOf(operation.path)];
    moved.set(`${path}${rest}`.slice(1), literal);
  }
  return moved;
}

const pathOf = (pointer: string): string =>
  pointer
    .replace(/\/(\d+)(?=\/|$)/g, '[$1]')
    .replaceAll('/', '.')
    .replaceAll('~1', '/')
    .replaceAll('~0', '~');
