/** Compares the thousands of addresses of a large Service, of which few differ. */
import { deepEqual, type JsonObject, type JsonValue } from '../../../machinery/api/object.ts';

/** Strict equality, which allocates nothing. An undefined member is an absent one. */
function isIdentical(a: JsonValue | undefined, b: JsonValue | undefined): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (Array.isArray(a) || Array.isArray(b)) {
    if (!Array.isArray(a) || !Array.isArray(b) || a.length !== b.length) return false;
    for (let i = 0; i < a.length; i++) if (!isIdentical(a[i], b[i])) return false;
    return true;
  }
  const [left, right] = [a as JsonObject, b as JsonObject];
  for (const key in left) if (!isIdentical(left[key], right[key])) return false;
  for (const key in right) if (right[key] !== undefined && left[key] === undefined) return false;
  return true;
}

/** As `deepEqual`. */
export const isSameList = (a: readonly JsonObject[], b: readonly JsonObject[]): boolean =>
  a.length === b.length && a.every((item, i) => isIdentical(item, b[i]) || deepEqual(item, b[i]));
