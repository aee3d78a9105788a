/** Most writes of a cluster renew a lease, but they arrive one by one. So a renewal waits briefly to share an entry. */

import { type BatchEntry, stampOf } from '../../../../src/protocol/storage/commands.ts';
import { LEASES_PREFIX } from '../../../../src/protocol/storage/keyspace.ts';
import type { StateMachine } from '../../../keyspace/state.ts';

/** A renewal waits for this share of the time since the previous one, so a client in a loop does not wait. */
const WAIT_SHARE = 1 / 8;
/** Stamps are in whole seconds. */
const MIN_PERIOD_MS = 2_000;
const MAX_WAIT_MS = 500;
const MAX_HELD = 16;
const MAX_BYTES = 4 << 10;
/** Waiting pays only if this many proposals have arrived within this time. */
const BUSY = { proposals: 8, ms: 4_000 };

export class HeldRenewals<Renewal extends BatchEntry> {
  #held: Renewal[] = [];
  #deadline: number | undefined;
  readonly #arrivals: number[] = [];

  get all(): readonly Renewal[] {
    return this.#held;
  }

  /** When they must be appended. */
  get deadline(): number | undefined {
    return this.#deadline;
  }

  /** Call it for every proposal. False if this one must not wait. */
  hold(proposal: Renewal, state: StateMachine, now: number): boolean {
    const { entry, command } = proposal;
    const isBusy = this.#arrivals.push(now) > BUSY.proposals && now - this.#arrivals.shift()! < BUSY.ms;
    const [put, other] = command.operations;
    if (!isBusy || this.#held.length >= MAX_HELD || entry.length > MAX_BYTES) return false;
    if (put?.type !== 'put' || other !== undefined || !put.key.startsWith(LEASES_PREFIX)) return false;
    if (!command.conditions.some(({ type, key }) => type === 'revision' && key === put.key)) return false;
    const previous = state.get(put.key)?.proposal;
    const period = previous ? stampOf(command.proposal) - stampOf(previous) : 0;
    if (period < MIN_PERIOD_MS) return false;
    this.#deadline = Math.min(this.#deadline ?? Infinity, now + Math.min(MAX_WAIT_MS, period * WAIT_SHARE));
    this.#held.push(proposal);
    return true;
  }

  take(): Renewal[] {
    const held = this.#held;
    this.#held = [];
    this.#deadline = undefined;
    return held;
  }
}
