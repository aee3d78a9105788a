/** Many watches of an isolate get the same events. Each batch is encoded once per format and counted once in the budget. */

import type { Resource } from '../../../machinery/api/resource.ts';
import { BudgetedCache } from '../../../util/budgeted-cache.ts';
import { isolateMemory, type Reservation } from '../../../util/memory-budget.ts';
import { objectId } from '../../../util/object-id.ts';
import { type Change, type EventFormat, encodeChanges } from './format.ts';

const RECENT_BYTES = 512 << 10;
const ENTRY_BYTES = 1 << 10;

const recent = new BudgetedCache<string, Encoded>(
  RECENT_BYTES,
  ({ bytes }, key) => bytes.length + key.length + ENTRY_BYTES,
);
const held = new Map<string, Encoded>();

/** Bytes for clients. They count against the budget while any watch holds them. */
export class Encoded {
  readonly bytes: Uint8Array;
  readonly events: number;
  readonly #key: string | undefined;
  #holders = 0;
  #memory: Reservation | undefined;

  constructor(bytes: Uint8Array, events = 1, key?: string) {
    this.bytes = bytes;
    this.events = events;
    this.#key = key;
  }

  hold(): void {
    if (this.#holders++ > 0) return;
    this.#memory = isolateMemory.charge(this.bytes.length, 'page');
    if (this.#key !== undefined) held.set(this.#key, this);
  }

  /** Keeps the bytes counted while a slow client reads them. */
  renew(): void {
    this.#memory?.resize(this.bytes.length);
  }

  release(): void {
    if (--this.#holders > 0) return;
    this.#memory?.release();
    this.#memory = undefined;
    if (this.#key !== undefined) held.delete(this.#key);
  }
}

/**
 * {@link encodeChanges}, cached by all of its arguments. Records and resources never change, so their identity stands for
 * their content, and tenants share no record.
 */
export function encodedOnce(changes: readonly Change[], resource: Resource, format: EventFormat): Encoded {
  const events = changes.map(({ type, record }) => `${type} ${objectId(record)}`);
  const key = JSON.stringify([events, objectId(resource), format]);
  let encoded = held.get(key) ?? recent.get(key);
  if (encoded === undefined) {
    encoded = new Encoded(encodeChanges(changes, resource, format), changes.length, key);
    recent.set(key, encoded);
  }
  return encoded;
}
