import type { Storage } from '../../../keyspace/storage.ts';
import type { RawNode } from '../../../raft/node.ts';
import type { Index, NodeId } from '../../../raft/types.ts';
import type { Staging } from '../../sql/staging.ts';
import { decodeChunk, decodeStateRequest, encodeStateRequest, type StateHead } from './chunks.ts';
import { StateSink } from './state-sink.ts';
import { StateSource } from './state-source.ts';

/** Consecutive failures after which a transfer stops, until the leader announces it again. */
const MAX_FAILURES = 3;

export interface TransferHost {
  now(): number;
  random(): number;
  chunkBytes: number;
  transaction(write: () => void): void;
  /** Fetches a chunk of a peer's state. Rejects on a timeout. */
  fetchState(peer: NodeId, request: Uint8Array): Promise<Uint8Array>;
}

/** What a transfer needs of the driver. */
export interface TransferOwner {
  node: RawNode;
  /** Flushes the applied state and describes it. Nothing is swept before the next flush. */
  head(): StateHead;
  storage(): Storage;
  /** Resolves when no `Ready` is being processed. */
  idle(): Promise<void>;
  /** Replaces the state: `install` is to run in the transaction that empties the log. */
  replace(head: StateHead, install: () => Storage): void;
  fail(error: unknown): void;
}

/**
 * Both ends of a state transfer, for a replica that is behind the start of the leader's log. A state is installed only
 * between two `Ready`s, and only if Raft still wants it: the replica may have caught up meanwhile.
 */
export class StateTransfer {
  readonly #host: TransferHost;
  readonly #owner: TransferOwner;
  readonly #staging: Staging | undefined;
  readonly #source: StateSource;
  #receiving = false;

  constructor(host: TransferHost, owner: TransferOwner, staging: Staging | undefined) {
    this.#host = host;
    this.#owner = owner;
    this.#staging = staging;
    const [now, random] = [() => host.now(), () => host.random()];
    const source = { now, random, head: () => owner.head(), storage: () => owner.storage() };
    this.#source = new StateSource(source, host.chunkBytes);
  }

  /** Serves a peer's request for a chunk. Throws RangeError if it is malformed. */
  serve(peer: NodeId, request: Uint8Array): Uint8Array {
    return this.#source.serve(peer, decodeStateRequest(request));
  }

  /** No transfer in progress needs the log up to this index. */
  get floor(): Index {
    return this.#source.floor;
  }

  /** Whether history must not be swept. */
  get pinned(): boolean {
    return this.#source.pinned;
  }

  /** On a leader: closes the streams of the peers that have caught up. */
  note(peers: readonly { id: NodeId; match: Index }[]): void {
    for (const { id, match } of peers) this.#source.reached(id, match);
  }

  /** Fetches and installs a peer's state, unless a transfer is in progress. */
  receive(from: NodeId): void {
    if (this.#receiving || this.#staging === undefined) return;
    this.#receiving = true;
    this.#receive(from, this.#staging)
      .catch((error) => this.#owner.fail(error))
      .finally(() => {
        this.#receiving = false;
      });
  }

  async #receive(from: NodeId, staging: Staging): Promise<void> {
    const sink = new StateSink(staging, (write) => this.#host.transaction(write));
    const head = await this.#fetchAll(from, sink);
    if (head === undefined) return;
    await this.#owner.idle();
    if (this.#owner.node.isLeader || !this.#owner.node.wantsSnapshot(head)) sink.discard();
    else this.#owner.replace(head, () => sink.install(head));
  }

  async #fetchAll(from: NodeId, sink: StateSink): Promise<StateHead | undefined> {
    for (let failures = 0; failures < MAX_FAILURES;) {
      const request = encodeStateRequest(sink.request);
      let bytes: Uint8Array;
      try {
        bytes = await this.#host.fetchState(from, request);
      } catch {
        failures++;
        continue;
      }
      const chunk = readChunk(bytes);
      const head = chunk && sink.take(chunk);
      if (head !== undefined) return head;
      failures = chunk === undefined ? failures + 1 : 0;
    }
    return undefined;
  }
}

/** Undefined for a corrupt chunk, which is then requested again. */
function readChunk(bytes: Uint8Array) {
  try {
    return decodeChunk(bytes);
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}
