/**
 * Counts what a Tunnel object is billed for, and sends it to the usage ledger. It sets no timer and writes no row, so the
 * counts wait for an event that wakes the object anyway.
 */

import { LRUCache } from 'lru-cache';
import type { Bindings } from '../../src/protocol/bindings.ts';
import { logPlatformError } from '../../src/protocol/platform-errors.ts';
import { tenantOfName } from '../../src/protocol/services/loops-object.ts';
import { MESSAGES_PER_REQUEST } from '../../src/protocol/services/object-usage.ts';
import { ledgerClient, type Reading } from '../../src/protocol/services/usage.ts';
import { elapsedSince } from '../../src/util/elapsed.ts';

/** These cost as much as a second of duration. */
const REQUESTS_PER_SECOND = 11;
/** A reading costs as much as two seconds. So it waits until the counts cost as much as a minute, unless it is the last. */
const [READING_SECONDS, DUE_SECONDS] = [2, 60];
/** All clusters share the ledger, and an agent can claim any number of messages. */
const PAUSE_MS = 10_000;
/** Waiting for a silent ledger keeps the object awake. */
const PAUSE_AFTER_FAILURE_MS = 600_000;

/** So much of the object's id tells a cluster's tunnels apart. */
const SOURCE_LENGTH = 12;

interface Unsent {
  seconds: number;
  requests: number;
  sentAt: number;
  leftAt: number;
  /** Sent again unchanged until it is acknowledged. */
  pending?: Reading | undefined;
}

/** By the bindings and the object's id. An isolate usually outlives a hibernation; if not, what is not yet due is lost. */
const unsent = new WeakMap<object, LRUCache<string, Unsent>>();

export class TunnelUsage {
  readonly #env: Bindings;
  /** Undefined if the object was started without its name. A later instance then sends the counts. */
  readonly #uid: string | undefined;
  readonly #source: string;
  readonly #unsent: Unsent;
  #countedAt = 0;
  #awakeUntil = 0;

  constructor(id: DurableObjectId, env: Bindings) {
    const byId = unsent.get(env) ?? new LRUCache<string, Unsent>({ max: 4_096 });
    this.#env = env;
    this.#source = id.toString().slice(-SOURCE_LENGTH);
    this.#uid = id.name && tenantOfName(id.name);
    this.#unsent = byId.get(id.toString()) ?? { seconds: 0, requests: 0, sentAt: 0, leftAt: 0 };
    unsent.set(env, byId.set(id.toString(), this.#unsent));
  }

  request(): void {
    this.#unsent.requests++;
    this.#sendAbove(DUE_SECONDS);
  }

  messages(count: number): void {
    this.#unsent.requests += count / MESSAGES_PER_REQUEST;
  }

  /** Counts the time since the last call. The object now stays awake until `time`, unless another call says otherwise. */
  awakeUntil(time: number): void {
    const now = Date.now();
    this.#unsent.seconds += Math.max(0, Math.min(now, this.#awakeUntil) - this.#countedAt) / 1000;
    [this.#countedAt, this.#awakeUntil] = [now, time];
    this.#sendAbove(DUE_SECONDS);
  }

  /** The agent may never return. So this reading has no pause, unless the agent keeps leaving. */
  agentLeft(): void {
    this.#sendAbove(READING_SECONDS, elapsedSince(this.#unsent.leftAt) < PAUSE_MS ? PAUSE_MS : 0);
    this.#unsent.leftAt = Date.now();
  }

  /** For the object's last call. Never throws. */
  async flush(): Promise<void> {
    await Promise.all([this.#unsent.pending && this.#send(), this.#worth >= READING_SECONDS && this.#send(true)]);
  }

  /** The seconds of duration that cost as much as the counts. */
  get #worth(): number {
    return this.#unsent.seconds + this.#unsent.requests / REQUESTS_PER_SECOND;
  }

  #sendAbove(seconds: number, pauseMs: number = PAUSE_MS): void {
    const { pending, sentAt } = this.#unsent;
    if (pending === undefined && this.#worth < seconds) return;
    if (elapsedSince(sentAt) >= (pending === undefined ? pauseMs : PAUSE_AFTER_FAILURE_MS)) void this.#send();
  }

  async #send(isNew: boolean = this.#unsent.pending === undefined): Promise<void> {
    const [uid, state] = [this.#uid, this.#unsent];
    if (uid === undefined) return;
    if (isNew) {
      state.pending = {
        uid,
        tunnel: { id: `${this.#source} ${crypto.randomUUID()}`, billed: [0, state.seconds, state.requests, 0] },
      };
      [state.seconds, state.requests] = [0, 0];
    }
    const reading = state.pending!;
    state.sentAt = Date.now();
    try {
      await ledgerClient(this.#env)?.record(reading);
      if (state.pending === reading) state.pending = undefined;
    } catch (error) {
      logPlatformError("reporting a tunnel's usage", error);
    }
  }
}
