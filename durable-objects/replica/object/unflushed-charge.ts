/** A replica sleeps with unflushed changes, and is evicted without notice. So its next instance releases their memory. */
import { LRUCache } from 'lru-cache';
import { isolateMemory, type Reservation } from '../../../src/util/memory-budget.ts';

/** By the bindings and the object's name. One that is dropped here lapses by itself. */
const charges = new WeakMap<object, LRUCache<string, Reservation>>();

export function chargeUnflushed(env: object, name = ''): Reservation {
  const byName = charges.get(env) ?? new LRUCache<string, Reservation>({ max: 1_024 });
  const charge = isolateMemory.charge(0);
  byName.get(name)?.release();
  charges.set(env, byName.set(name, charge));
  return charge;
}
