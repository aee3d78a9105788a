import type { Revision } from '../../src/protocol/storage/keyspace.ts';

/** How long a reader may take for a page. */
const PIN_MS = 60_000;
/** After the last page, whose response may be lost. */
const GRACE_MS = 5_000;

interface Pin {
  revision: Revision;
  until: number;
}

/** The revisions that snapshots and clones are reading, which may take longer than history is kept. Times are the log's. */
export class Pins {
  readonly #readers = new Map<number, Pin>();
  /** By peer. They cover a follower's readers, and the time until a reader has found the new leader. */
  readonly #reported = new Map<number, Pin>();

  /** A reader has asked for a page, or with `isFinished` has got its last. */
  note(time: number, reader: number, revision: Revision, isFinished: boolean): void {
    this.#readers.set(reader, { revision, until: time + (isFinished ? GRACE_MS : PIN_MS) });
  }

  /** Replaces what a peer has reported before. */
  heard(time: number, peer: number, revision: Revision | undefined): void {
    if (revision === undefined) this.#reported.delete(peer);
    else this.#reported.set(peer, { revision, until: time + PIN_MS });
  }

  /** Of this replica's readers only: peers would keep each other's reports alive. */
  oldestOwn(time: number): Revision | undefined {
    return oldestIn(this.#readers, time);
  }

  oldest(time: number): Revision | undefined {
    const [own, reported] = [this.oldestOwn(time), oldestIn(this.#reported, time)];
    return own === undefined ? reported : Math.min(own, reported ?? own);
  }

  /** When history may be compacted up to `revision`, unless a pin is renewed. */
  keepsUntil(revision: Revision): number {
    const pins = [...this.#readers.values(), ...this.#reported.values()];
    return pins.reduce((latest, pin) => (pin.revision < revision ? Math.max(latest, pin.until) : latest), 0);
  }
}

/** Also drops the expired ones. */
function oldestIn(pins: Map<number, Pin>, time: number): Revision | undefined {
  let oldest: Revision | undefined;
  for (const [holder, { revision, until }] of pins) {
    if (until <= time) pins.delete(holder);
    else oldest = Math.min(oldest ?? revision, revision);
  }
  return oldest;
}
