import { hash } from 'node:crypto';

/** `count` of the items, chosen by the seed. Whether an item is chosen hardly depends on the others. */
export function sample<T>(items: readonly T[], count: number, seed: string, nameOf: (item: T) => string): T[] {
  const ranked = items.map((item) => ({ item, rank: hash('sha1', `${seed} ${nameOf(item)}`) }));
  return ranked
    .sort((a, b) => (a.rank < b.rank ? -1 : 1))
    .slice(0, count)
    .map(({ item }) => item);
}
