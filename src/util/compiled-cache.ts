/**
 * The isolate's compiled expressions and patterns. They can be hundreds of times larger than their source, so they are
 * made on first use and evicted, instead of living as long as the policy that they come from.
 */
import { LRUCache } from 'lru-cache';
import { isolateMemory } from './memory-budget.ts';
import { MAX_BYTES, measured } from './work-meter.ts';

const MAX_CACHED = MAX_BYTES / 2;
/** Kept under memory pressure too: otherwise a busy isolate would compile for every request. */
const MIN_CACHED = 4 << 20;
const ENTRY_BYTES = 200;

/** The values remove an entry from where it is looked up. */
const entries = new LRUCache<object, () => void>({ maxSize: MAX_CACHED, dispose: (remove) => remove() });

const account = isolateMemory.cache(() => {
  if (entries.calculatedSize > MIN_CACHED) entries.pop();
  return entries.calculatedSize;
});

interface Store<K, V> {
  get(key: K): { value: V; token: object } | undefined;
  set(key: K, entry: { value: V; token: object }): unknown;
}

function cached<K, V>(store: Store<K, V>, remover: (key: K) => () => void, compile: (key: K) => V): (key: K) => V {
  return (key) => {
    const known = store.get(key);
    if (known !== undefined) {
      entries.get(known.token);
      return known.value;
    }
    const { value, bytes } = measured(() => compile(key));
    const size = Math.ceil(bytes) + ENTRY_BYTES;
    if (size > MAX_CACHED) return value;
    const token = {};
    store.set(key, { value, token });
    entries.set(token, remover(key), { size });
    account.update(entries.calculatedSize);
    return value;
  };
}

/** Caches `compile` by the identity of its argument, which it does not keep alive. `compile` reports its size by `allocate`. */
export function compiledByObject<K extends object, V>(compile: (key: K) => V): (key: K) => V {
  const store = new WeakMap<K, { value: V; token: object }>();
  const removerOf = (ref: WeakRef<K>) => (): void => {
    const key = ref.deref();
    if (key !== undefined) store.delete(key);
  };
  return cached(store, (key) => removerOf(new WeakRef(key)), compile);
}

/** Caches `compile` by its text. `compile` reports its size by `allocate`. */
export function compiledByText<V>(compile: (text: string) => V): (text: string) => V {
  const store = new Map<string, { value: V; token: object }>();
  const get = cached(store, (text) => () => store.delete(text), compile);
  // A substring keeps the whole text that it was cut from alive.
  return (text) => get(store.has(text) ? text : structuredClone(text));
}
