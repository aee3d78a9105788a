/** Stores the equal parts of similar values once. */

/** Estimated heap sizes. */
const BYTES = { object: 24, collection: 96, member: 8, string: 16 } as const;

type Members = Record<string, unknown>;

const isComposite = (value: unknown): value is Members => typeof value === 'object' && value !== null;
const isCollection = (value: unknown): value is Iterable<unknown> => value instanceof Map || value instanceof Set;
const memberOf = (value: unknown, name: string): unknown =>
  isComposite(value) && Object.hasOwn(value, name) ? value[name] : undefined;

/**
 * Freezes `value`, after replacing each part of it by the equal part of `like`, which is frozen. Returns `like` if all of
 * it is equal. Takes plain objects, arrays, Maps and Sets.
 */
export function shareWith<T>(value: T, like: unknown): T {
  if (value === like) return like as T;
  if (!isComposite(value) || Object.isFrozen(value)) return value;
  const isAlike = isComposite(like) && Object.getPrototypeOf(like) === Object.getPrototypeOf(value);
  if (isCollection(value)) {
    const items = isAlike && isCollection(like) ? [...like] : undefined;
    return shareWith([...value], items) === items ? (like as T) : Object.freeze(value);
  }
  const [names, others] = [Object.keys(value), isAlike ? Object.keys(like) : undefined];
  let isEqual = names.length === others?.length;
  for (const [i, name] of names.entries()) {
    const other = memberOf(like, name);
    (value as Members)[name] = shareWith(value[name], other);
    isEqual &&= name === others![i] && value[name] === other;
  }
  return isEqual ? (like as T) : Object.freeze(value);
}

/** The size of the parts of `value` that it does not share with `like`. Names count, because those of labels are the user's. */
export function sizeBeside(value: unknown, like?: unknown): number {
  if (value === like) return 0;
  if (typeof value === 'string') return BYTES.string + value.length;
  if (!isComposite(value)) return 0;
  if (isCollection(value)) return BYTES.collection + sizeBeside([...value]);
  let bytes: number = BYTES.object;
  for (const name of Object.keys(value)) {
    const other = memberOf(like, name);
    bytes += BYTES.member + (other === undefined ? name.length : 0) + sizeBeside(value[name], other);
  }
  return bytes;
}
