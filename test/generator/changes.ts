/** Computes what `applyChanges` applies. */
import type { Changes } from '../../src/machinery/api/table-changes.ts';
import { isObject } from './json.ts';

type Entry = [key: string, value: unknown];

const isSame = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);
const isEditable = (a: unknown, b: unknown): boolean =>
  (isObject(a) && isObject(b)) || (Array.isArray(a) && Array.isArray(b));

/** An array's items match by name where they have one, and else by content. */
function itemIdentity([, item]: Entry): string {
  const named = isObject(item) && isObject(item.metadata) ? item.metadata : item;
  return JSON.stringify(isObject(named) && typeof named.name === 'string' ? [named.namespace, named.name] : item);
}

/** A longest common subsequence, as positions in `after` by position in `before`. */
function commonPositions(before: readonly string[], after: readonly string[]): Map<number, number> {
  const lengths = Array.from({ length: before.length + 1 }, () => new Uint32Array(after.length + 1));
  const length = (i: number, j: number): number => lengths[i]![j]!;
  for (let i = before.length - 1; i >= 0; i--) {
    for (let j = after.length - 1; j >= 0; j--)
      lengths[i]![j] = before[i] === after[j] ? length(i + 1, j + 1) + 1 : Math.max(length(i + 1, j), length(i, j + 1));
  }
  const common = new Map<number, number>();
  for (let i = 0, j = 0; i < before.length && j < after.length;) {
    if (before[i] === after[j]) common.set(i++, j++);
    else if (length(i + 1, j) >= length(i, j + 1)) i++;
    else j++;
  }
  return common;
}

/** The changes from one object or array to another, order included. Undefined if they are equal. */
export function changesBetween(earlier: unknown, later: unknown): Changes | undefined {
  if (isSame(earlier, later)) return undefined;
  const [before, after] = [Object.entries(earlier as object), Object.entries(later as object)];
  const identity = Array.isArray(earlier) ? itemIdentity : ([key]: Entry) => key;
  const common = commonPositions(before.map(identity), after.map(identity));
  const removed: string[] = [];
  const edited: [string, Changes][] = [];
  const kept = new Set<number | undefined>();
  for (const [index, [key, value]] of before.entries()) {
    const position = common.get(index);
    const next: unknown = position === undefined ? undefined : after[position]![1];
    if (isSame(value, next) || isEditable(value, next)) {
      kept.add(position);
      const inner = changesBetween(value, next);
      if (inner !== undefined) edited.push([key, inner]);
    } else removed.push(key);
  }
  const added = after.flatMap(([key, value], position) => (kept.has(position) ? [] : [[key, [position, value]]]));
  return {
    ...(removed.length > 0 && { '-': removed }),
    ...(edited.length > 0 && { '~': Object.fromEntries(edited) }),
    ...(added.length > 0 && { '+': Object.fromEntries(added) }),
  };
}
