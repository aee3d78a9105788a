/** Many watches of an isolate get the same events. Each batch is encoded once per form and counted once in the budget. */
import type { Resource } from '../../machinery/api/resource.ts';
import type { StoredRecord } from '../../protocol/keyspace.ts';
import { BudgetedCache } from '../../util/budgeted-cache.ts';
import { isolateMemory, type Reservation } from '../../util/memory-budget.ts';

const RECENT_BYTES = 512 << 10;
const ENTRY_BYTES = 1 << 10;

/** Keys are built from the identity of decoded records, which tenants do not share. */
const recent = new BudgetedCache<string, Encoded>(RECENT_BYTES, ({ bytes }) => bytes.length + ENTRY_BYTES);
const held = new Map<string, Encoded>();
const identities = new WeakMap<object, number>();
let lastIdentity = 0;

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

/** `changes` are consecutive events of a watch, at least one; `form` names everything else that `encode` depends on. */
export function encodedOnce(
  changes: readonly { record: StoredRecord }[],
  resource: Resource,
  form: string,
  encode: () => Uint8Array,
): Encoded {
  const [first, last] = [changes[0]!.record, changes.at(-1)!.record];
  const key = `${identityOf(first)} ${last.modRevision} ${changes.length} ${identityOf(resource)} ${form}`;
  let encoded = held.get(key) ?? recent.get(key);
  if (encoded === undefined) {
    encoded = new Encoded(encode(), changes.length, key);
    recent.set(key, encoded);
  }
  return encoded;
}

function identityOf(object: object): number {
  if (!identities.has(object)) identities.set(object, ++lastIdentity);
  return identities.get(object)!;
}
