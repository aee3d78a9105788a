/** Finds items by label, so that a selector is tested only against those that it may match. */
import { at, mapOf, objects, text, texts } from '../../../machinery/api/fields.ts';
import type { JsonValue } from '../../../machinery/api/object.ts';
import { spend } from '../../../util/work-meter.ts';
import { HEAP } from './counts.ts';

/** Requires a label to have one of these values. */
export type Clue = readonly [key: string, values: readonly string[]];

/** The requirements of a LabelSelector that name values. */
export function cluesOf(selector: JsonValue | undefined): Clue[] {
  const pairs = Object.entries(mapOf(at(selector, 'matchLabels')));
  const expressions = objects(at(selector, 'matchExpressions'));
  spend(10 * (pairs.length + expressions.length));
  return [
    ...pairs.map(([key, value]): Clue => [key, [text(value)]]),
    ...expressions
      .filter(({ operator }) => operator === 'In')
      .map(({ key, values }): Clue => [text(key), texts(values)]),
  ];
}

export class LabelIndex<T extends object> {
  bytes = 0;
  /** Most values belong to one item, which then needs no Set. */
  readonly #keys = new Map<string, Map<string, T | Set<T>>>();

  get(key: string, value: string): Iterable<T> {
    const found = this.#keys.get(key)?.get(value);
    return found === undefined ? [] : found instanceof Set ? found : [found];
  }

  /** Counts an item once for each value that it has. */
  sizeOf([key, values]: Clue): number {
    spend(5 * values.length);
    return values.reduce((sum, value) => {
      const found = this.#keys.get(key)?.get(value);
      return sum + (found instanceof Set ? found.size : Number(found !== undefined));
    }, 0);
  }

  add(key: string, value: string, item: T): void {
    this.#change(key, value, (found) => {
      if (found === undefined || found === item) return item;
      return found instanceof Set ? found.add(item) : new Set([found, item]);
    });
  }

  delete(key: string, value: string, item: T): void {
    this.#change(key, value, (found) => {
      if (!(found instanceof Set)) return found === item ? undefined : found;
      found.delete(item);
      return found.size > 1 ? found : found.values().next().value;
    });
  }

  #change(key: string, value: string, change: (found: T | Set<T> | undefined) => T | Set<T> | undefined): void {
    spend(20);
    const values = this.#keys.get(key) ?? new Map<string, T | Set<T>>();
    const bytesOf = (found: T | Set<T> | undefined): number =>
      (values.size > 0 ? HEAP.mapEntry + HEAP.collection : 0) +
      (found === undefined ? 0 : HEAP.mapEntry) +
      (found instanceof Set ? HEAP.collection + HEAP.setEntry * found.size : 0);
    this.bytes -= bytesOf(values.get(value));
    const next = change(values.get(value));
    if (next === undefined) values.delete(value);
    else values.set(value, next);
    if (values.size === 0) this.#keys.delete(key);
    else this.#keys.set(key, values);
    this.bytes += bytesOf(next);
  }
}
