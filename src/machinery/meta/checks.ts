import { isNumeric } from '../../util/go-numbers.ts';
import { firstByKey, repeatedIndexes } from '../../util/lists.ts';
import { objectAt, objectsAt, text } from '../api/fields.ts';
import { deepEqual, type JsonObject, type JsonValue } from '../api/object.ts';
import { counted } from '../status/cause-limit.ts';
import { causes, type StatusCause } from '../status/status.ts';
import { dnsSubdomainErrors } from './names.ts';
import { structure } from './structures.ts';

export { objectAt as part, objectsAt as parts, text };

/** A cause for each of these numbers that is negative, in order. */
export function nonNegative(object: JsonObject, at: string, keys: readonly string[]): StatusCause[] {
  return keys.flatMap((key) => {
    const value = object[key];
    if (!isNumeric(value) || value >= 0) return [];
    return [causes.invalid(`${at}.${key}`, value, 'must be greater than or equal to 0')];
  });
}

/** A cause where a field is not what it was; `type` is upstream's internal type of what it holds, if it is a structure. */
export function unchanged(
  value: JsonValue | undefined,
  old: JsonValue | undefined,
  at: string,
  type?: string,
): StatusCause[] {
  if (deepEqual(value ?? null, old ?? null)) return [];
  const shown = type === undefined ? (value ?? null) : structure(type, value);
  return [causes.invalid(at, shown, 'field is immutable')];
}

/** A cause where a text is none of those that are known; the list is shown sorted, or in this order. */
export function oneOf(
  value: JsonValue | undefined,
  at: string,
  known: readonly string[],
  sorted = true,
): StatusCause[] {
  if (known.includes(text(value))) return [];
  return [causes.notSupported(at, text(value), sorted ? [...known].sort() : known)];
}

/** A cause where a text is missing; otherwise as {@link oneOf}. */
export const requiredOneOf: typeof oneOf = (value, at, known, sorted) =>
  text(value) === '' ? [causes.required(at)] : oneOf(value, at, known, sorted);

/** The first object of each name. */
export const byName = (items: readonly JsonObject[]): Map<JsonValue | undefined, JsonObject> =>
  firstByKey(items, ({ name }) => name);

/** The texts that the objects of a list have at a key. */
export const textsAt = (items: readonly JsonObject[], key: string): Set<string> =>
  new Set(items.map((item) => text(item[key])));

/** The texts of the list at a key. */
export const texts = (object: JsonObject, key: string): string[] => {
  const value = object[key];
  return Array.isArray(value) ? value.map(text) : [];
};

/** Whether a field is set at all. */
export const has = (object: JsonObject, key: string): boolean => object[key] !== undefined && object[key] !== null;

export const integer = (value: JsonValue | undefined): number => (isNumeric(value) ? Number(value) : 0);

/** One cause for each thing that is wrong with a value. */
export const each = (at: string, value: JsonValue, faults: readonly string[]): StatusCause[] =>
  faults.map((why) => causes.invalid(at, value, why));

/** One cause for all that is wrong with a value. */
export const joined = (at: string, value: JsonValue, faults: readonly string[]): StatusCause[] =>
  faults.length === 0 ? [] : [causes.invalid(at, value, faults.join(','))];

/** A cause where a text is missing; otherwise one for each thing that is wrong with it. */
export const requiredText = (
  value: JsonValue | undefined,
  at: string,
  rule: (name: string) => string[],
): StatusCause[] => (text(value) === '' ? [causes.required(at)] : each(at, text(value), rule(text(value))));

/** One cause for each thing that is wrong with the text at a key, if that is set. */
export const optionalText = (object: JsonObject, key: string, at: string, rule: (name: string) => string[]) =>
  has(object, key) ? each(`${at}.${key}`, text(object[key]), rule(text(object[key]))) : [];

/** A cause for each of these texts that is missing. */
export const missing = (object: JsonObject, at: string, keys: readonly string[]): StatusCause[] =>
  keys.filter((key) => text(object[key]) === '').map((key) => causes.required(`${at}.${key}`));

/** A cause for each value of a set that comes again. */
export const duplicates = (values: readonly string[], at: (index: number) => string): StatusCause[] =>
  [...repeatedIndexes(values)].map((i) => causes.duplicate(at(i), values[i]));

/** A value that upstream keeps behind a pointer: a text among them is shown as JSON, not as Go quotes it. */
export const pointer = (value: JsonValue): JsonValue => ({ toJSON: () => value }) as unknown as JsonValue;

/** A cause that does not show the value (field.OmitValueType upstream). */
export const withoutValue = (at: string, why: string): StatusCause =>
  counted({ reason: 'FieldValueInvalid', message: `Invalid value: ${why}`, field: at });

/** Gives an object those fields of another, absent ones included. */
export function copyFields(from: JsonObject, to: JsonObject, keys: readonly string[]): void {
  for (const key of keys) {
    if (from[key] === undefined) delete to[key];
    else to[key] = from[key];
  }
}

const HTTP_PATH = "[A-Za-z0-9/\\-._~%!$&'()*+,;=:]+";
const httpPath = new RegExp(`^${HTTP_PATH}$`);

/** Causes of a text that is no domain and path, as `acme.io/foo`. */
export function domainPathFaults(at: string, value: string): StatusCause[] {
  if (value === '') return [causes.required(at)];
  const slash = value.indexOf('/');
  const [host, path] = [value.slice(0, Math.max(slash, 0)), value.slice(slash + 1)];
  if (host === '' || path === '')
    return [causes.invalid(at, value, 'must be a domain-prefixed path (such as "acme.io/foo")')];
  const out = each(at, host, dnsSubdomainErrors(host));
  if (httpPath.test(path)) return out;
  return [...out, causes.invalid(at, path, `Invalid path (regex used for validation is '${HTTP_PATH}')`)];
}

/** A cause where a service account token would live too briefly or too long. */
export function tokenLifetimeFaults(seconds: number | bigint, at: string): StatusCause[] {
  if (seconds < 600) return [causes.invalid(at, seconds, 'may not specify a duration less than 10 minutes')];
  return seconds > 2 ** 32 ? [causes.invalid(at, seconds, 'may not specify a duration larger than 2^32 seconds')] : [];
}
