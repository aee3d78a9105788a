/** Decides when a watch socket pings its replica. Messages are billed, so the sockets to one replica share the check. */

export const PING_CHECK_MS = 10_000;
/** A socket that is silent for this long is pinged even if others hear from the replica. */
const SOCKET_SILENCE_MS = 60_000;
/** If the shared ping has no response after this time, every socket sends its own. */
const SHARED_PING_MS = 2_000;
const PONG_MS = 15_000;

interface Contact {
  heardAt: number;
  /** Time of the first ping without a response. */
  pingedAt: number | undefined;
}

const shards = new WeakMap<object, Map<number, Contact>>();

export class Liveness {
  readonly #replica: Contact;
  readonly #socket: Contact = { heardAt: 0, pingedAt: undefined };

  /** `shard` is the isolate's memory of the shard. */
  constructor(shard: object, replica: number) {
    const replicas = shards.get(shard) ?? new Map<number, Contact>();
    this.#replica = replicas.get(replica) ?? { heardAt: 0, pingedAt: undefined };
    shards.set(shard, replicas.set(replica, this.#replica));
  }

  heard(now: number): void {
    this.#socket.heardAt = this.#replica.heardAt = now;
    this.#socket.pingedAt = this.#replica.pingedAt = undefined;
  }

  /** To be called every {@link PING_CHECK_MS}. */
  check(now: number): 'wait' | 'ping' | 'lost' {
    const [socket, replica] = [this.#socket, this.#replica];
    if (socket.pingedAt !== undefined) return now - socket.pingedAt >= PONG_MS ? 'lost' : 'wait';
    const suspect =
      replica.pingedAt === undefined
        ? now - replica.heardAt >= PING_CHECK_MS
        : now - replica.pingedAt >= SHARED_PING_MS;
    if (!suspect && now - socket.heardAt < SOCKET_SILENCE_MS) return 'wait';
    socket.pingedAt = now;
    replica.pingedAt ??= now;
    return 'ping';
  }
}
