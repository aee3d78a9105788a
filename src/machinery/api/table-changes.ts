/** A generated table is stored whole for the oldest release, and as changes for each later one. */
import { perRelease, RELEASES, type Release } from './releases.ts';

/** How an object or array differs from an earlier one. An array's keys are its indexes. */
export interface Changes {
  /** Keys of the earlier value that are gone. */
  '-'?: readonly string[];
  /** Members that changed, by their earlier key. */
  '~'?: Readonly<Record<string, Changes>>;
  /** New members, each with its position in the result. */
  '+'?: Readonly<Record<string, readonly [position: number, value: unknown]>>;
}

/** The result shares every unchanged member with `earlier`. */
export function applyChanges(earlier: unknown, changes: Changes): unknown {
  const { '-': removed = [], '~': edited = {}, '+': added = {} } = changes;
  const entries = Object.entries(earlier as object)
    .filter(([key]) => !removed.includes(key))
    .map(([key, value]): [string, unknown] => [
      key,
      Object.hasOwn(edited, key) ? applyChanges(value, edited[key]!) : value,
    ]);
  const additions = Object.entries(added).sort(([, [a]], [, [b]]) => a - b);
  for (const [key, [position, value]] of additions) entries.splice(position, 0, [key, value]);
  return Array.isArray(earlier) ? entries.map(([, value]) => value) : Object.fromEntries(entries);
}

/** A table by release. `changes` has an entry for each release that differs from the one before. */
export function releaseTable<T>(oldest: unknown, changes: unknown): (release: Release) => T {
  const tableOf: (release: Release) => T = perRelease((release) => {
    const previous = RELEASES[RELEASES.indexOf(release) - 1];
    if (previous === undefined) return oldest as T;
    const own = (changes as Partial<Record<Release, Changes>>)[release];
    return own === undefined ? tableOf(previous) : (applyChanges(tableOf(previous), own) as T);
  });
  return tableOf;
}
