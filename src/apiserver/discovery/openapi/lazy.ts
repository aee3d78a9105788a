/** An object whose members are made each time they are read, so that a document is never in memory as a whole. */
export function lazyObject<T>(keys: Iterable<string>, make: (key: string) => T): Record<string, T> {
  const object: Record<string, T> = {};
  for (const key of keys) Object.defineProperty(object, key, { enumerable: true, get: () => make(key) });
  return object;
}

/** The members of all objects, sorted and read on demand. Of those with the same key, the first counts. */
export function lazyUnion<T>(objects: readonly Readonly<Record<string, T>>[]): Record<string, T> {
  const owners = new Map(objects.toReversed().flatMap((object) => Object.keys(object).map((key) => [key, object])));
  return lazyObject([...owners.keys()].sort(), (key) => owners.get(key)![key]!);
}
