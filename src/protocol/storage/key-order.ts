import { lowerBound } from '../../util/lower-bound.ts';

const SURROGATE = /[\ud800-\udfff]/;

/** Orders keys as SQLite does, by code point. JavaScript's `<` differs above U+FFFF. */
export function compareKeys(a: string, b: string): number {
  if (a === b) return 0;
  if (!SURROGATE.test(a) && !SURROGATE.test(b)) return a < b ? -1 : 1;
  let at = 0;
  while (a.codePointAt(at) === b.codePointAt(at)) at++;
  return (a.codePointAt(at) ?? -1) - (b.codePointAt(at) ?? -1);
}

export const isBefore = (a: string, b: string): boolean => compareKeys(a, b) < 0;

export const byKey = (a: { key: string }, b: { key: string }): number => compareKeys(a.key, b.key);

export const inRange = (key: string, { from, end }: { from: string; end: string }): boolean =>
  !isBefore(key, from) && isBefore(key, end);

/** The least key greater than `key`. */
export const successor = (key: string): string => `${key}\0`;

/** The inverse of {@link successor}. */
export const predecessor = (key: string): string => key.slice(0, -1);

/** Index of the first item whose key is at least `key`. */
export function positionOf(items: readonly { key: string }[], key: string): number {
  return lowerBound(items, (item) => isBefore(item.key, key));
}
