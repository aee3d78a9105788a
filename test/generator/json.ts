export type Json = null | boolean | number | string | Json[] | JsonObject;

/** A property that is undefined is not written. */
export interface JsonObject {
  [key: string]: Json | undefined;
}

export const isObject = (value: unknown): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** By code unit, so that the locale cannot change the output. */
const compare = (a: string, b: string): number => (a < b ? -1 : Number(a > b));

export const sortBy = <T>(items: Iterable<T>, key: (item: T) => string): T[] =>
  [...items].sort((a, b) => compare(key(a), key(b)));

export const mapValues = <T, U>(object: Record<string, T>, map: (value: T, key: string) => U): Record<string, U> =>
  Object.fromEntries(Object.entries(object).map(([key, value]) => [key, map(value, key)]));

/** Sorts the keys of this object only. */
export const sortKeys = <T>(object: Record<string, T>): Record<string, T> =>
  Object.fromEntries(sortBy(Object.entries(object), ([key]) => key));

export function sortKeysDeep(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortKeysDeep);
  return isObject(value) ? mapValues(sortKeys(value), sortKeysDeep) : value;
}
