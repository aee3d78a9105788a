/** Most writes of a cluster are lease renewals, events and heartbeats. Nobody waits for those, so they wait to share an entry. */

import { type BatchCommand, type BatchEntry, stampOf } from '../../../../src/protocol/storage/commands.ts';
import { EVENTS_PREFIX, LEASES_PREFIX } from '../../../../src/protocol/storage/keyspace.ts';
import type { StateMachine } from '../../../keyspace/state.ts';
import { Heartbeats } from './heartbeats.ts';

/** A renewal waits for this share of the time since the previous one, so a client in a loop does not wait. */
const WAIT_SHARE = 1 / 3;
/** Stamps are in whole seconds. */
const MIN_PERIOD_MS = 2_000;
/** With the commit, well within the time for which a Worker waits for one attempt. */
const MAX_WAIT_MS = 800;
/** An event that comes this soon after one has waited alone may be its writer's next, and others would queue behind it. */
const NEXT_EVENT_MS = 400;
const MAX_HELD = 64;
const MAX_BYTES = 4 << 10;
/** Waiting pays only if this many proposals have arrived within this time. */
const BUSY = { proposals: 8, ms: 4_000 };

/** The key that a batch of one put writes. */
const onlyKey = ({ operations: [put, other] }: BatchCommand): string =>
  put?.type === 'put' && other === undefined ? put.key : '';

export class HeldWrites<Write extends BatchEntry> {
  #held: Write[] = [];
  #deadline: number | undefined;
  readonly #arrivals: number[] = [];
  readonly #heartbeats = new Heartbeats();
  #eventsPassUntil = Number.NEGATIVE_INFINITY;

  get all(): readonly Write[] {
    return this.#held;
  }

  /** When they must be appended. */
  get deadline(): number | undefined {
    return this.#deadline;
  }

  /** Call it for every proposal. False if this one must not wait. */
  hold(proposal: Write, state: StateMachine, now: number): boolean {
    const isBusy = this.#arrivals.push(now) > BUSY.proposals && now - this.#arrivals.shift()! < BUSY.ms;
    if (!isBusy || this.#held.length >= MAX_HELD || proposal.entry.length > MAX_BYTES) return false;
    const waitMs = this.#wait(proposal.command, state, now);
    if (waitMs === 0) return false;
    this.#deadline = Math.min(this.#deadline ?? Infinity, now + waitMs);
    this.#held.push(proposal);
    return true;
  }

  take(now: number): Write[] {
    const held = this.#held;
    const events = now >= (this.#deadline ?? Infinity) ? held.filter(isEvent).length : 0;
    if (events === 1) this.#eventsPassUntil = now + NEXT_EVENT_MS;
    this.#held = [];
    this.#deadline = undefined;
    return held;
  }

  #wait(command: BatchCommand, state: StateMachine, now: number): number {
    const key = onlyKey(command);
    if (key.startsWith(EVENTS_PREFIX)) return this.#eventWait(now);
    if (!command.conditions.some((each) => each.type === 'revision' && each.key === key)) return 0;
    if (key.startsWith(LEASES_PREFIX)) return renewalWait(command, key, state);
    return this.#heartbeats.admit(command, state, now) ? MAX_WAIT_MS : 0;
  }

  #eventWait(now: number): number {
    if (now >= this.#eventsPassUntil) return MAX_WAIT_MS;
    this.#eventsPassUntil = now + NEXT_EVENT_MS;
    return 0;
  }
}

const isEvent = ({ command }: BatchEntry): boolean => onlyKey(command).startsWith(EVENTS_PREFIX);

/** 0 unless the lease was last written some seconds ago. */
function renewalWait({ proposal }: BatchCommand, key: string, state: StateMachine): number {
  const previous = state.get(key)?.proposal;
  const period = previous ? stampOf(proposal) - stampOf(previous) : 0;
  return period < MIN_PERIOD_MS ? 0 : Math.min(MAX_WAIT_MS, period * WAIT_SHARE);
}
