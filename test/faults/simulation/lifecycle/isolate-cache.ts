// Replaces the cache of paused jobs, which would outlive a crash and follow the real clock.
import type { World } from '../world.ts';

let world: World;

export function cacheIn(next: World): void {
  world = next;
}

export class LRUCache<K, V> {
  readonly #byActor = new WeakMap<object, Map<K, V>>();

  get #entries(): Map<K, V> {
    const actor = world.current!;
    if (!this.#byActor.has(actor)) this.#byActor.set(actor, new Map());
    return this.#byActor.get(actor)!;
  }

  get(key: K): V | undefined {
    return this.#entries.get(key);
  }

  set(key: K, value: V): void {
    this.#entries.set(key, value);
  }

  delete(key: K): void {
    this.#entries.delete(key);
  }
}
