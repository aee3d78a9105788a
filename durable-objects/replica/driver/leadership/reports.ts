import { Reader, Writer } from '../../../../src/protocol/wire/bytes.ts';
import type { Checkpoint, Checkpoints } from '../../../keyspace/checkpoints.ts';

/** What a replica tells its peers with every frame of messages. */
export interface Report {
  /** Highest feature level that its code reads and writes. */
  level: number;
  /** Its newest digest of the state. */
  checkpoint: Checkpoint | undefined;
  /** The newest digest that it knows a majority to have. Only the leader gets every member's reports. */
  confirmed: Checkpoint | undefined;
  /** The sender's measure of the round trip to the receiver. Followers make too few calls to measure it themselves. */
  roundTripMs?: number | undefined;
  /** The oldest revision that a paged list has read there since the last frame. */
  paged?: number | undefined;
  /** The oldest revision that a snapshot or clone is reading there. */
  pinned?: number | undefined;
  /** One of {@link PAIRS}. */
  pairs?: number | undefined;
  /** From a follower whose leader is slow: its own round trip to a quorum. */
  quorumMs?: number | undefined;
  /** Whether it stores the outcomes of a batch's riders. */
  riders?: true | undefined;
  /** One of {@link SLEEP}. */
  sleep?: number | undefined;
}

/** Whether a replica can quiesce by itself as a follower, and whether it allows that as leader. */
export const SLEEP = { supported: 1, allowed: 2 } as const;

/** Whether a replica knows the pair rules of the Raft core, and whether it applies them as leader. */
export const PAIRS = { unsupported: 0, supported: 1, active: 2 } as const;

const NONE: Checkpoint = { index: 0, digest: 0 };

/** How many checkpoints are kept per peer. */
const KEPT = 64;

/** Encodes a report. Later versions may only add to its end. */
export function encodeReport(report: Report): Uint8Array {
  const { level, checkpoint, confirmed, roundTripMs, paged, pinned, pairs, quorumMs, riders, sleep } = report;
  const writer = new Writer(48).varint(level);
  for (const { index, digest } of [checkpoint ?? NONE, confirmed ?? NONE]) writer.varint(index).varint(digest);
  return writer
    .varint(roundTripMs === undefined ? 0 : roundTripMs + 1)
    .varint(paged ?? 0)
    .varint(pinned ?? 0)
    .varint(pairs ?? PAIRS.unsupported)
    .varint(quorumMs ?? 0)
    .varint(riders ? 1 : 0)
    .varint(sleep ?? 0)
    .finish();
}

/** Decodes a report of this or any later version. Throws RangeError. */
export function decodeReport(bytes: Uint8Array): Report {
  const reader = new Reader(bytes);
  const level = reader.varint();
  const read = () => {
    const [index, digest] = [reader.varint(), reader.varint()];
    return index === 0 ? undefined : { index, digest };
  };
  const [checkpoint, confirmed] = [read(), read()];
  const optional = (): number | undefined => (reader.done ? undefined : reader.varint() || undefined);
  const [roundTrip, paged, pinned, pairs, quorumMs] = [optional(), optional(), optional(), optional(), optional()];
  const riders = optional() === 1 || undefined;
  return {
    level,
    checkpoint,
    confirmed,
    paged,
    pinned,
    pairs,
    quorumMs,
    riders,
    sleep: optional(),
    roundTripMs: roundTrip && roundTrip - 1,
  };
}

interface Peer {
  level: number;
  riders?: true | undefined;
  /** Its digests by index, oldest first. */
  digests: Map<number, number>;
  /** Its checkpoints that are not compared yet, because this replica has not reached them. */
  ahead: Checkpoint[];
  /** Whether its digest differed at the last comparison. */
  differs: boolean;
}

/** The result of a comparison of digests that differ. */
export type Verdict =
  /** A majority agrees on a different digest. */
  | { type: 'outvoted'; index: number }
  /** A peer's digest differs, and no majority has outvoted this replica. */
  | { type: 'disputed'; peer: number };

/**
 * The peers' reports since this replica started. Their digests reveal a diverged state, which would otherwise be served
 * unnoticed. Their feature levels keep a leader from writing an entry that a member cannot read.
 */
export class Reports {
  readonly #peers = new Map<number, Peer>();
  #confirmed: Checkpoint | undefined;

  /** The newest digest that a majority has, this replica included. */
  get confirmed(): Checkpoint | undefined {
    return this.#confirmed;
  }

  /** Records a report, and compares digests at equal indexes. `members` includes this replica. */
  heard(id: number, report: Report, own: Checkpoints, members: readonly number[]): Verdict | undefined {
    const peer = this.#peer(id);
    peer.level = report.level;
    peer.riders = report.riders;
    const { checkpoint, confirmed } = report;
    if (confirmed !== undefined && isOther(own.at(confirmed.index), confirmed.digest))
      return { type: 'outvoted', index: confirmed.index };
    if (checkpoint !== undefined && !peer.digests.has(checkpoint.index)) {
      peer.digests.set(checkpoint.index, checkpoint.digest);
      peer.ahead.push(checkpoint);
      if (peer.digests.size > KEPT) peer.digests.delete(peer.digests.keys().next().value!);
      if (peer.ahead.length > KEPT) peer.ahead.shift();
    }
    const reached = own.latest?.index ?? 0;
    while (peer.ahead.length > 0 && peer.ahead[0]!.index <= reached)
      this.#compare(peer, peer.ahead.shift()!, own, members);
    if (!peer.differs) return undefined;
    return this.#outvoted(own, members) ?? { type: 'disputed', peer: id };
  }

  #compare(peer: Peer, { index, digest }: Checkpoint, own: Checkpoints, members: readonly number[]): void {
    const mine = own.at(index);
    if (mine === undefined) return;
    peer.differs = mine !== digest;
    if (index <= (this.#confirmed?.index ?? 0)) return;
    if (this.#votes(index, mine, members) + 1 > members.length / 2) this.#confirmed = { index, digest: mine };
  }

  /** How many peers have a digest at an index. */
  #votes(index: number, digest: number, members: readonly number[]): number {
    return members.filter((id) => this.#peers.get(id)?.digests.get(index) === digest).length;
  }

  #outvoted(own: Checkpoints, members: readonly number[]): Verdict | undefined {
    for (const id of members) {
      for (const [index, digest] of this.#peers.get(id)?.digests ?? []) {
        if (isOther(own.at(index), digest) && this.#votes(index, digest, members) > members.length / 2)
          return { type: 'outvoted', index };
      }
    }
    return undefined;
  }

  /** The highest level that all members support, as far as they have reported; 0 when one has not. */
  level(members: readonly number[], self: number, own: number): number {
    return members.reduce((least, id) => Math.min(least, id === self ? own : (this.#peers.get(id)?.level ?? 0)), own);
  }

  knowsRiders(id: number): boolean {
    return this.#peers.get(id)?.riders === true;
  }

  #peer(id: number): Peer {
    let peer = this.#peers.get(id);
    if (peer === undefined) {
      peer = { level: 0, digests: new Map(), ahead: [], differs: false };
      this.#peers.set(id, peer);
    }
    return peer;
  }
}

function isOther(mine: number | undefined, digest: number): boolean {
  return mine !== undefined && mine !== digest;
}
