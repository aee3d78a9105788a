import { compiledByObject } from '../../util/compiled-cache.ts';
import { currentRelease } from '../api/features.ts';
import { perRelease } from '../api/releases.ts';

/** As {@link compiledByObject}, with one cache per release, because an expression compiles differently in each. */
export function compiledPerRelease<K extends object, V>(compile: (key: K) => V): (key: K) => V {
  const cacheOf = perRelease(() => compiledByObject(compile));
  return (key) => cacheOf(currentRelease())(key);
}
