import { channelTo, type ReplicaLink } from '../protocol/address.ts';
import type { Channel, Keep } from '../protocol/channel.ts';

/** Calls that follow each other this closely are worth a socket. Leader election renews its lease every 2 s. */
const BUSY_MS = 3_000;

/**
 * An isolate's calls to one replica. Under load they share a socket, whose messages are billed at a twentieth of a request.
 * While none is open they go as plain calls, so that nobody waits for a handshake.
 */
export class SharedLink implements ReplicaLink {
  readonly #direct: () => ReplicaLink;
  readonly #channel: Channel;
  /** For passive lists, which come by the dozen. Closed at once, since an open socket keeps the replica billed. */
  readonly #burst: Channel;
  #busyUntil = 0;

  constructor(direct: () => ReplicaLink, keep: Keep) {
    this.#direct = direct;
    this.#channel = channelTo(direct, keep);
    this.#burst = channelTo(direct, keep);
  }

  upgrade(operation: string, signal: AbortSignal): Promise<Response> {
    return this.#direct().upgrade(operation, signal);
  }

  call(operation: string, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const now = Date.now();
    const passive = operation.startsWith('peek');
    if (!passive && (now < this.#busyUntil || this.#channel.isOpen)) this.#channel.connect();
    if (!passive) this.#busyUntil = now + BUSY_MS;
    if (this.#channel.isOpen) return this.#channel.call(operation, body, timeoutMs);
    if (operation === 'peeklist') return this.#burst.call(operation, body, timeoutMs).finally(() => this.#burst.rest());
    return this.#direct().call(operation, body, timeoutMs);
  }
}
