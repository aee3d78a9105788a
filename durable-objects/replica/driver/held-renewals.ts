/**
 * Each log entry is a billed row on every replica, and most writes of a cluster renew a lease. So a renewal waits briefly,
 * and then shares the entry of another write as a *rider*. It is acknowledged once that entry is committed.
 */

import { type BatchCommand, stampOf } from '../../../src/protocol/commands.ts';
import { isPolicyKey, LEASES_PREFIX } from '../../../src/protocol/keyspace.ts';
import { Outcomes } from '../../keyspace/outcomes.ts';
import { holds, type Outcome, type StateMachine } from '../../keyspace/state.ts';

/** A renewal waits for this share of the time since the previous one, so a client in a loop does not wait. */
const WAIT_SHARE = 1 / 8;
/** Stamps are in whole seconds. */
const MIN_PERIOD_MS = 2_000;
const MAX_WAIT_MS = 500;
const MAX_HELD = 16;
const MAX_BYTES = 4 << 10;
/** Waiting pays only if this many proposals have arrived within this time. */
const BUSY = { proposals: 8, ms: 4_000 };

export interface Proposal {
  payload: Uint8Array;
  command: BatchCommand;
}

export interface Renewal extends Proposal {
  key: string;
  until: number;
  settle(outcome: Promise<Outcome>): void;
}

export class HeldRenewals {
  #held: Renewal[] = [];
  readonly #arrivals: number[] = [];

  /** When they must be appended. */
  get deadline(): number | undefined {
    return this.#held.length === 0 ? undefined : Math.min(...this.#held.map(({ until }) => until));
  }

  /** Call it for every proposal. Undefined if this one must be appended now. */
  hold({ payload, command }: Proposal, state: StateMachine, now: number): Promise<Outcome> | undefined {
    const isBusy = this.#arrivals.push(now) > BUSY.proposals && now - this.#arrivals.shift()! < BUSY.ms;
    const [put, other] = command.operations;
    if (!isBusy || this.#held.length >= MAX_HELD || payload.length > MAX_BYTES) return undefined;
    if (put?.type !== 'put' || other !== undefined || !put.key.startsWith(LEASES_PREFIX)) return undefined;
    // A replica of an earlier release does not store a rider's id. This condition keeps it from applying a retry.
    if (!command.conditions.some(({ type, key }) => type === 'revision' && key === put.key)) return undefined;
    const previous = state.get(put.key)?.proposal;
    const period = previous ? stampOf(command.proposal) - stampOf(previous) : 0;
    if (period < MIN_PERIOD_MS) return undefined;
    const until = now + Math.min(MAX_WAIT_MS, period * WAIT_SHARE);
    return new Promise((settle) => this.#held.push({ payload, command, key: put.key, until, settle }));
  }

  take(): Renewal[] {
    const held = this.#held;
    if (held.length > 0) this.#held = [];
    return held;
  }
}

/**
 * The renewals that would certainly commit in an entry of log time `time`. `pending` has every key that is written between
 * the applied state and them.
 */
export function certainOf(
  renewals: readonly Renewal[],
  state: StateMachine,
  pending: readonly string[],
  time: number,
): Renewal[] {
  if (pending.some(isPolicyKey)) return [];
  const written = new Set(pending);
  return renewals.filter(({ key, command: { proposal, policyRevision = Infinity, conditions } }) => {
    if (!Outcomes.accepts(proposal, time) || state.mayHaveDecided(proposal) || policyRevision < state.scalars.policy)
      return false;
    const isCertain = conditions.every((condition) => {
      const current = state.get(condition.key);
      return !written.has(condition.key) && !current?.expires && holds(condition, current);
    });
    if (isCertain) written.add(key);
    return isCertain;
  });
}
