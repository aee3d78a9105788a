import type { Bindings } from '../../../src/protocol/bindings.ts';
import { DIAL_MS, dialCalls, linkTo, type ReplicaLink, replicaName } from '../../../src/protocol/groups/address.ts';
import { tagOf, withTag } from '../../../src/protocol/groups/group.ts';
import type { Forwarding, Identity } from '../../../src/protocol/groups/join.ts';
import { isOverloaded, logPlatformError } from '../../../src/protocol/platform-errors.ts';
import { Channel, type Keep } from '../../../src/protocol/wire/channel.ts';
import { type Caller, OPERATIONS } from '../../../src/protocol/wire/operations.ts';
import { within } from '../../../src/protocol/within.ts';
import { elapsedSince } from '../../../src/util/elapsed.ts';
import { isolateMemory } from '../../../src/util/memory-budget.ts';
import { successorIn } from '../operations/fence.ts';
import type { CallDepth } from './call-depth.ts';

/**
 * An unused connection is closed after this long, or as soon as the replica quiesces. A follower needs its own only for
 * some reads, seconds apart, and each new connection is billed as two requests.
 */
const IDLE_MS = 30_000;
/** A connection pays only if the group stays awake, so this many frames after each sleep go without one. */
const PLAIN_FRAMES = 3;
/** Time without calls to an overloaded peer. Raft cannot give up on a member, so calls resume afterwards. */
const OVERLOAD_PAUSE_MS = 1_000;
/** Smaller frames are not charged to the memory budget. */
const LARGE_FRAME_BYTES = 64 << 10;
/** How long after its first call a new instance waits to hear from a slow peer. */
const INTRODUCTION_MS = 500;

interface Peer {
  channel: Channel;
  /** The last call failed: no connection is dialled until one succeeds. */
  failing: boolean;
  called: boolean;
  /** Since the last sleep. */
  frames: number;
  overload: { error: unknown; at: number } | undefined;
}

/**
 * All calls from one replica to the others of its group: bounded in depth, logged on failure, paused on overload. Every
 * response is checked for a fence, or a replica that a recovery left behind would keep serving.
 */
export class Peers {
  readonly #env: Bindings;
  readonly #identity: Identity;
  readonly #depth: CallDepth;
  readonly #waitUntil: Keep;
  readonly #peers = new Map<number, Peer>();
  readonly #fenced: (successor: Forwarding) => void;
  /** The first call to each peer, while it is in progress. */
  readonly #introductions = new Set<Promise<unknown>>();
  #introducedBy: number | undefined;

  /** `fenced` is called when a peer reports that the group was recovered without this replica. */
  constructor(env: Bindings, identity: Identity, depth: CallDepth, waitUntil: Keep, fenced: (by: Forwarding) => void) {
    this.#fenced = fenced;
    this.#env = env;
    this.#identity = identity;
    this.#depth = depth;
    this.#waitUntil = waitUntil;
  }

  /**
   * Defined while a peer that this instance has just called has not responded. Old members that return after a recovery
   * can be a majority, and elect a leader sooner than the survivor can fence them.
   */
  get introduced(): Promise<unknown> | undefined {
    const left = this.#introductions.size > 0 ? this.#introducedBy! - Date.now() : 0;
    if (left <= 0) return undefined;
    return within(Math.min(left, INTRODUCTION_MS), Promise.allSettled(this.#introductions)).catch(() => undefined);
  }

  isConnected(id: number): boolean {
    return this.#peer(id).channel.isOpen;
  }

  /** Calls one peer. With `isNamed`, the query names this replica. */
  link(id: number, isNamed = false): Caller {
    const query = isNamed ? `?from=${this.#identity.id}` : '';
    return { call: (operation, body, timeoutMs) => this.call(id, operation + query, body, timeoutMs) };
  }

  /** A request of its own, for rare or bulky calls. */
  call(id: number, operation: string, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    // RPC serializes the whole buffer of a view, and a forwarded proposal is a small part of a frame.
    const own = body.buffer.byteLength > 2 * body.length ? body.slice() : body;
    const tagged = withTag(operation, tagOf(this.#identity.group));
    const peer = this.#peer(id);
    const response = this.#guarded(id, () => this.#request(id, timeoutMs, (link) => link.call(tagged, own, timeoutMs)));
    if (peer.called) return response;
    peer.called = true;
    this.#introducedBy ??= Date.now() + INTRODUCTION_MS;
    const introduction = response.finally(() => this.#introductions.delete(introduction));
    this.#introductions.add(introduction);
    return introduction;
  }

  /**
   * Sends a Raft frame over a WebSocket, whose messages add no call depth and are billed at a twentieth of a request. Until
   * the socket is open frames go as requests, so that none waits for the handshake.
   */
  post(id: number, frame: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const response = this.#post(id, frame, timeoutMs);
    // The socket or the call holds a second copy.
    return frame.length < LARGE_FRAME_BYTES
      ? response
      : response.finally(isolateMemory.charge(2 * frame.length).release);
  }

  #post(id: number, frame: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const operation = `${OPERATIONS.raft.name}?from=${this.#identity.id}`;
    const peer = this.#peer(id);
    const { channel, failing } = peer;
    if (channel.isOpen)
      return this.#guarded(id, () => channel.call(withTag(operation, tagOf(this.#identity.group)), frame, timeoutMs));
    if (++peer.frames > PLAIN_FRAMES && !failing) channel.connect();
    return this.call(id, operation, frame, timeoutMs);
  }

  /** Closes every connection once its calls have ended: an open one prevents hibernation at both ends. */
  disconnect(): void {
    for (const peer of this.#peers.values()) {
      peer.channel.rest();
      peer.frames = 0;
    }
  }

  async #guarded(id: number, send: () => Promise<Uint8Array>): Promise<Uint8Array> {
    const peer = this.#peer(id);
    if (peer.overload !== undefined && elapsedSince(peer.overload.at) < OVERLOAD_PAUSE_MS) throw peer.overload.error;
    try {
      const response = await send();
      peer.failing = false;
      const successor = successorIn(response, this.#identity);
      if (successor !== undefined) this.#fenced(successor);
      return response;
    } catch (error) {
      peer.failing = true;
      if (isOverloaded(error)) peer.overload = { error, at: Date.now() };
      const { tenant, shard, id: self } = this.#identity;
      logPlatformError(`call from ${replicaName(tenant, shard, self)} to replica ${id}`, error);
      throw error;
    }
  }

  /** Uses a new stub each time, since one that has thrown may stay broken. */
  #request<T>(id: number, timeoutMs: number, send: (link: ReplicaLink) => Promise<T>): Promise<T> {
    const { tenant, shard } = this.#identity;
    return this.#depth.call(timeoutMs, (depth) => send(linkTo(this.#env, tenant, shard, id, depth)));
  }

  #peer(id: number): Peer {
    let peer = this.#peers.get(id);
    if (peer === undefined) {
      const dial = () => this.#request(id, DIAL_MS, dialCalls);
      const channel = new Channel({
        dial,
        dialMs: DIAL_MS,
        keep: this.#waitUntil,
        idleMs: IDLE_MS,
        lifeMs: Number.POSITIVE_INFINITY,
      });
      peer = { channel, failing: false, called: false, frames: 0, overload: undefined };
      this.#peers.set(id, peer);
    }
    return peer;
  }
}
