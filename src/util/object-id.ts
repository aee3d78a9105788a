const ids = new WeakMap<object, number>();
let lastId = 0;

/** A number that no other object of this isolate gets. A cache key can name an object by it without keeping it alive. */
export function objectId(object: object): number {
  if (!ids.has(object)) ids.set(object, ++lastId);
  return ids.get(object)!;
}
