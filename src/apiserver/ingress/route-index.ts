/** Finds the few routes of a host that can match a request, so that the others cost nothing. */
import { asciiLowerCase } from '../../machinery/meta/ingress.ts';
import { trimRight } from '../../util/go-strings.ts';
import { PrefixTree } from '../../util/prefix-tree.ts';
import { spend } from '../../util/work-meter.ts';
import type { Values } from './matching.ts';
import { requiredStartOf } from './patterns.ts';
import type { Route } from './plan.ts';

/** The first character of a key says how the paths of Ingresses must be read for it to count. */
const [ALWAYS, AS_LITERAL, AS_PATTERN] = ['a', 'l', 'p'];

/** Each host has its own copy of a key. */
const MAX_KEY_LENGTH = 128;
/** The memory of a key with its nodes and its list, and of the maps for a condition. */
const [KEY_BYTES, CONDITION_BYTES] = [500, 600];

/** The items whose paths begin alike. */
interface Bucket<T> {
  plain: T[];
  /** By the key and the value of one exact condition. */
  keyed?: Map<string, Map<string, T[]>>;
}

function keysOf(route: Route | undefined): string[] {
  const path = route?.path ?? '';
  const [literal, pattern] = [path, requiredStartOf(path)].map((one) =>
    asciiLowerCase(trimRight(one.slice(0, MAX_KEY_LENGTH), '/')),
  );
  if (route?.http !== undefined) return [ALWAYS + (route.type === 'RegularExpression' ? pattern : literal)];
  return literal === pattern ? [ALWAYS + literal] : [AS_LITERAL + literal, AS_PATTERN + pattern];
}

/** Takes the condition that the fewest others have. */
function listFor<T>(bucket: Bucket<T>, route: Route | undefined): T[] {
  const exact = route?.http?.conditions.filter(({ isPattern }) => !isPattern) ?? [];
  const counts = exact.map(({ key, value }) => bucket.keyed?.get(key)?.get(value)?.length ?? 0);
  const chosen = exact[counts.indexOf(Math.min(...counts))];
  if (chosen === undefined) return bucket.plain;
  bucket.keyed ??= new Map();
  const byValue = bucket.keyed.get(chosen.key) ?? new Map<string, T[]>();
  const list = byValue.get(chosen.value) ?? [];
  bucket.keyed.set(chosen.key, byValue.set(chosen.value, list));
  return list;
}

function* itemsIn<T>({ plain, keyed }: Bucket<T>, values: Values): Generator<T, void> {
  yield* plain;
  if (keyed === undefined) return;
  const given = values();
  for (const key of (keyed.size < given.size ? keyed : given).keys()) {
    spend(1);
    const value = given.get(key);
    if (value !== undefined) yield* keyed.get(key)?.get(value) ?? [];
  }
}

export class RouteIndex<T> {
  /** Estimated memory, without the items. */
  bytes = 0;
  readonly #tree = new PrefixTree<Bucket<T>>();

  /** Without a route, the item is a candidate for every request. */
  add(route: Route | undefined, item: T): void {
    spend(route?.path.length ?? 0);
    for (const key of keysOf(route)) {
      const bucket = this.#tree.obtain(key, () => ({ plain: [] }));
      const list = listFor(bucket, route);
      this.bytes += list.push(item) > 1 ? 16 : KEY_BYTES + key.length + (list === bucket.plain ? 0 : CONDITION_BYTES);
    }
  }

  /** Includes every item whose route matches. `usesRegex`: as for `isPatternIn`. */
  *candidates(path: string, usesRegex: boolean, values: Values): Generator<T, void> {
    spend(path.length >> 3);
    const folded = asciiLowerCase(path);
    for (const reading of [ALWAYS, usesRegex ? AS_PATTERN : AS_LITERAL])
      for (const bucket of this.#tree.along(reading + folded)) yield* itemsIn(bucket, values);
  }
}
