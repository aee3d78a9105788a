import { channelTo, type ReplicaLink } from '../../protocol/groups/address.ts';
import type { Channel, Keep } from '../../protocol/wire/channel.ts';
import { OPERATIONS, operationNamed, responseTo } from '../../protocol/wire/operations.ts';
import { BurstDetector } from '../../util/burst-detector.ts';

/** An open socket keeps the replica awake, which costs more than calls below this rate do. */
const BUSY = { count: 12, ms: 3_000 };
/** Every watch that opens confirms the policy. While this many plain calls do that, further ones wait for the socket. */
const PLAIN_CONFIRMATIONS = 4;
const CONFIRMATIONS = [OPERATIONS.policy.name, OPERATIONS.nearbyPolicy.name];

/**
 * An isolate's calls to one replica. Under load they share a socket, whose messages are billed at a twentieth of a request.
 * While none is open they go as plain calls, so that nobody waits for a handshake.
 */
export class SharedLink implements ReplicaLink {
  readonly #direct: () => ReplicaLink;
  readonly #channel: Channel;
  /** Passive lists come by the dozen. Those of one microtask share a call. */
  #batch: { bodies: Uint8Array[]; responses: Promise<readonly Uint8Array[]> } | undefined;
  readonly #calls = new BurstDetector(BUSY);
  #runEndsAt = 0;
  /** Those of the current run of calls. A cancelled request never ends its own. */
  #confirmations = { count: 0 };

  constructor(direct: () => ReplicaLink, keep: Keep) {
    this.#direct = direct;
    this.#channel = channelTo(direct, keep);
  }

  upgrade(operation: string, signal: AbortSignal): Promise<Response> {
    return this.#direct().upgrade(operation, signal);
  }

  call(operation: string, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const now = Date.now();
    const passive = operationNamed(operation)?.isPassive;
    if (!passive) {
      if (this.#calls.note(now)) this.#channel.connect();
      else if (this.#channel.isOpen && this.#confirmations.count < PLAIN_CONFIRMATIONS) this.#channel.rest();
    }
    if (now >= this.#runEndsAt) this.#confirmations = { count: 0 };
    if (!passive) this.#runEndsAt = now + BUSY.ms;
    if (this.#channel.isOpen) return this.#channel.call(operation, body, timeoutMs);
    if (CONFIRMATIONS.includes(operation)) return this.#confirm(operation, body, timeoutMs);
    return operation === OPERATIONS.passiveList.name
      ? this.#list(body, timeoutMs)
      : this.#direct().call(operation, body, timeoutMs);
  }

  #confirm(operation: string, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const running = this.#confirmations;
    if (running.count >= PLAIN_CONFIRMATIONS) return this.#channel.call(operation, body, timeoutMs);
    running.count++;
    return this.#direct()
      .call(operation, body, timeoutMs)
      .finally(() => running.count--);
  }

  async #list(body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    this.#batch ??= { bodies: [], responses: Promise.resolve().then(() => this.#sendBatch(timeoutMs)) };
    const index = this.#batch.bodies.push(body) - 1;
    return (await this.#batch.responses)[index] ?? this.#direct().call(OPERATIONS.passiveList.name, body, timeoutMs);
  }

  async #sendBatch(timeoutMs: number): Promise<readonly Uint8Array[]> {
    const { bodies } = this.#batch!;
    this.#batch = undefined;
    if (bodies.length === 1) return [];
    const operation = OPERATIONS.passiveLists;
    const response = await this.#direct().call(operation.name, operation.request.encode(bodies), timeoutMs);
    const { status, result } = responseTo(operation, response);
    // A replica of an earlier release calls the batch malformed.
    return status === 'ok' ? result() : status === 'malformed' ? [] : bodies.map(() => response);
  }
}
