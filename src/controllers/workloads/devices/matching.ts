/** Bipartite matching with capacities, by augmenting paths. */
import type { Sliced } from '../../runtime/step-meter.ts';

/** It wants `count` of its entries, and each takes one place of its key. Keys may repeat. */
interface Applicant<K> {
  count: number;
  keys: readonly K[];
}

interface Progress<K> {
  keys: readonly K[];
  held: Set<number>;
  /** The entries before it are held, or their keys are full. */
  next: number;
}

/** Whether all get their counts. It recurses at most once for each applicant. */
export function* canMatch<K>(applicants: readonly Applicant<K>[], placesOf: (key: K) => number): Sliced<boolean> {
  const holders = new Map<K, { owner: Progress<K>; entry: number }[]>();
  let steps = 0;
  const grow = (owner: Progress<K>, seen: Set<Progress<K>>): boolean => {
    const { keys, held } = owner;
    seen.add(owner);
    while (owner.next < keys.length) {
      const [entry, key] = [owner.next, keys[owner.next++]!];
      const others = holders.get(key) ?? [];
      steps += 10;
      if (others.length >= placesOf(key)) continue;
      others.push({ owner, entry });
      holders.set(key, others);
      held.add(entry);
      return true;
    }
    for (const [entry, key] of keys.entries()) {
      const others = held.has(entry) ? [] : (holders.get(key) ?? []);
      steps += 10 + 3 * others.length;
      const moved = others.find((other) => !seen.has(other.owner) && grow(other.owner, seen));
      if (moved === undefined) continue;
      moved.owner.held.delete(moved.entry);
      Object.assign(moved, { owner, entry });
      held.add(entry);
      return true;
    }
    return false;
  };
  for (const { count, keys } of applicants) {
    const progress: Progress<K> = { keys, held: new Set(), next: 0 };
    for (let i = 0; i < count; i++) {
      steps = 40;
      const hasGrown = grow(progress, new Set());
      yield steps;
      if (!hasGrown) return false;
    }
  }
  return true;
}
