import { MemoryBudget, type Reservation } from '../../../../src/util/memory-budget.ts';
import { Rejection } from '../rejection.ts';

/** For all leaders of an isolate together. Each byte is held twice, as request and as entry. */
const SHARED_BYTES = 16 << 20;
/** What each leader may hold outside the shared limit, so that one tenant's flood does not stop another's small writes. */
const OWN_BYTES = 32 << 10;

/** A budget of its own, whose leases also free what an aborted object held. */
const shared = new WeakMap<MemoryBudget, MemoryBudget>();

/** Reserves memory for a proposal of a leader that already holds `held` bytes. Rejects as `overloaded`. */
export function reserveUncommitted(isolate: MemoryBudget, held: number, bytes: number): Reservation | undefined {
  if (held + bytes <= OWN_BYTES) return undefined;
  if (!shared.has(isolate)) shared.set(isolate, new MemoryBudget(SHARED_BYTES));
  const reservation = shared.get(isolate)!.tryReserve(bytes, 'storage');
  if (reservation === undefined) throw new Rejection('overloaded');
  return reservation;
}
