/**
 * The runtime can cancel a request without notice, and a socket with it. The socket's other users would wait for ever, so a
 * few of them run a timer in their own requests, and notice when the owner's checks have stopped.
 */
import { elapsedSince } from '../../util/elapsed.ts';
import { CHECK_MS } from './watch-socket.ts';

/** A request has up to four watches, so one of these belongs to another request than the owner. */
const STANDBYS = 4;
const STANDBY_MS = 2 * CHECK_MS;
const SILENCE_MS = 2 * STANDBY_MS;

export class Standbys<User> {
  readonly #now: () => number;
  readonly #ownerCancelled: () => void;
  readonly #standbys = new Map<User, { ranAt: number; missed: number }>();
  #checkedAt: number;

  constructor(now: () => number, ownerCancelled: () => void) {
    this.#now = now;
    this.#ownerCancelled = ownerCancelled;
    this.#checkedAt = now();
  }

  get isOwnerSilent(): boolean {
    return elapsedSince(this.#checkedAt, this.#now()) >= SILENCE_MS;
  }

  /** Call it in the user's request. A timer can be cleared only there, so it clears itself. */
  offer(user: User): void {
    if (this.#standbys.size >= STANDBYS || this.#standbys.has(user)) return;
    const standby = { ranAt: this.#now(), missed: 0 };
    this.#standbys.set(user, standby);
    const timer = setInterval(() => {
      if (this.#standbys.get(user) !== standby) return clearInterval(timer);
      standby.ranAt = this.#now();
      // It counts its own runs, because after a pause of the whole isolate the owner is late too.
      if (++standby.missed * STANDBY_MS > SILENCE_MS) this.#ownerCancelled();
    }, STANDBY_MS);
  }

  /** Whether the user was a standby. */
  delete(user: User): boolean {
    return this.#standbys.delete(user);
  }

  clear(): void {
    this.#standbys.clear();
  }

  /** Notes that the owner lives, and drops the standbys that do not. Returns whether more are wanted. */
  ownerChecked(): boolean {
    this.#checkedAt = this.#now();
    for (const [user, standby] of this.#standbys) {
      standby.missed = 0;
      if (elapsedSince(standby.ranAt, this.#checkedAt) >= SILENCE_MS) this.#standbys.delete(user);
    }
    return this.#standbys.size < STANDBYS;
  }
}
