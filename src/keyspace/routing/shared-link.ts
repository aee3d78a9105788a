import { channelTo, type ReplicaLink } from '../../protocol/groups/address.ts';
import type { Channel, Keep } from '../../protocol/wire/channel.ts';
import { OPERATIONS, operationNamed, responseTo } from '../../protocol/wire/operations.ts';
import { within } from '../../protocol/within.ts';
import { BurstDetector } from '../../util/burst-detector.ts';
import { elapsedSince } from '../../util/elapsed.ts';
import { CallLimit } from './call-limit.ts';

/** An open socket keeps the replica awake, which costs more than calls below this rate do. */
const BUSY = { count: 12, ms: 3_000 };
/**
 * While this many plain calls are in flight, further ones wait for the socket or for their turn. A replica works on a call even
 * after its caller has timed out, so unbounded retries would keep a slow replica too busy to accept a socket.
 */
const PLAIN_CALLS = 16;
/** Every watch that opens confirms the policy, so beyond this many of those calls, further ones wait for the socket alone. */
const PLAIN_CONFIRMATIONS = 4;
const CONFIRMATIONS = [OPERATIONS.policy.name, OPERATIONS.nearbyPolicy.name];

/**
 * An isolate's calls to one replica. Under load they share a socket, whose messages are billed at a twentieth of a request.
 * While none is open, a limited number go as plain calls and need not wait for a handshake.
 */
export class SharedLink implements ReplicaLink {
  readonly #direct: () => ReplicaLink;
  readonly #channel: Channel;
  /** Passive lists come by the dozen. Those of one microtask share a call. */
  #batch: { bodies: Uint8Array[]; responses: Promise<readonly Uint8Array[]> } | undefined;
  readonly #calls = new BurstDetector(BUSY);
  readonly #plainCalls = new CallLimit(PLAIN_CALLS);
  readonly #confirmations = new CallLimit(PLAIN_CONFIRMATIONS);

  constructor(direct: () => ReplicaLink, keep: Keep) {
    this.#direct = direct;
    this.#channel = channelTo(direct, keep, () => this.#plainCalls.wakeAll());
  }

  upgrade(operation: string, signal: AbortSignal): Promise<Response> {
    return this.#direct().upgrade(operation, signal);
  }

  call(operation: string, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    if (!operationNamed(operation)?.isPassive) {
      if (this.#calls.note(Date.now())) this.#channel.connect();
      else if (this.#channel.isOpen && !this.#confirmations.isReached && !this.#plainCalls.isReached)
        this.#channel.rest();
    }
    const isConfirmation = CONFIRMATIONS.includes(operation);
    if (this.#channel.isOpen || (isConfirmation && this.#confirmations.isReached))
      return this.#channel.call(operation, body, timeoutMs);
    if (operation === OPERATIONS.passiveList.name) return this.#list(body, timeoutMs);
    const response = this.#plain(operation, body, timeoutMs);
    return isConfirmation ? this.#confirmations.count(response, timeoutMs) : response;
  }

  #plain(operation: string, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    return this.#plainCalls.isReached
      ? this.#queue(operation, body, timeoutMs)
      : this.#send(operation, body, timeoutMs);
  }

  async #queue(operation: string, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const startedAt = Date.now();
    const leftMs = (): number => Math.max(0, timeoutMs - elapsedSince(startedAt));
    this.#channel.connect();
    while (!this.#channel.isOpen && this.#plainCalls.isReached) await this.#plainCalls.wait(leftMs());
    if (leftMs() === 0) throw new Error('timed out');
    if (this.#channel.isOpen) return this.#channel.call(operation, body, timeoutMs, leftMs());
    // The call counts as in flight for a whole timeout, even if its caller gives up sooner.
    return within(leftMs(), this.#send(operation, body, timeoutMs));
  }

  #send(operation: string, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    return this.#plainCalls.count(this.#direct().call(operation, body, timeoutMs), timeoutMs);
  }

  async #list(body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    this.#batch ??= { bodies: [], responses: Promise.resolve().then(() => this.#sendBatch(timeoutMs)) };
    const index = this.#batch.bodies.push(body) - 1;
    return (await this.#batch.responses)[index] ?? this.#plain(OPERATIONS.passiveList.name, body, timeoutMs);
  }

  async #sendBatch(timeoutMs: number): Promise<readonly Uint8Array[]> {
    const { bodies } = this.#batch!;
    this.#batch = undefined;
    if (bodies.length === 1) return [];
    const operation = OPERATIONS.passiveLists;
    const response = await this.#plain(operation.name, operation.request.encode(bodies), timeoutMs);
    const { status, result } = responseTo(operation, response);
    // A replica of an earlier release calls the batch malformed.
    return status === 'ok' ? result() : status === 'malformed' ? [] : bodies.map(() => response);
  }
}
