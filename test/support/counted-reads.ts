/** Wraps a tree so that each property read and each listed key is counted. */
export function countedReads<T>(tree: T): { tree: T; reads: () => number } {
  let reads = 0;
  const wrap = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(wrap);
    if (typeof value !== 'object' || value === null) return value;
    return new Proxy(Object.fromEntries(Object.entries(value).map(([key, member]) => [key, wrap(member)])), {
      get(target, key) {
        reads++;
        return Reflect.get(target, key);
      },
      ownKeys(target) {
        const keys = Reflect.ownKeys(target);
        reads += keys.length;
        return keys;
      },
    });
  };
  return { tree: wrap(tree) as T, reads: () => reads };
}
