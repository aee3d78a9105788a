/**
 * Decides when a group stops its timers. Duration is billed, so under sparse traffic that is as soon as a request is served.
 * The leader then says so with each frame, and its followers quiesce by themselves, which saves a call to each.
 */
import { BurstDetector } from '../../../../src/util/burst-detector.ts';
import type { Message } from '../../../raft/types.ts';
import type { Core } from '../core.ts';
import { type Report, SLEEP } from '../leadership/reports.ts';

/** From this rate on, waking for each request costs more than staying awake. */
const BUSY = { count: 16, ms: 3_000 };
/** After work for the controllers, followers keep their timers, so that they replace a leader that fails to announce it. */
export const AFTER_WORK_MS = 1_000;
/** A leader that needs longer to quiesce has a slow member, and wants its followers' timers to run. */
const BRIEF_MS = 1_000;

export class Quiescence {
  readonly #core: Pick<Core, 'node' | 'log'>;
  readonly #requests = new BurstDetector(BUSY);
  /** The peers that quiesce by themselves. */
  readonly #capable = new Set<number>();
  #notBefore = Number.NEGATIVE_INFINITY;
  /** On a leader: whether every frame since it last told its followers to quiesce has let them do so again. */
  #isBrief: boolean;
  #wokeAt: number | undefined;
  /** The leader whose last frame allowed this follower to quiesce. */
  #allowedBy = 0;

  constructor(core: Pick<Core, 'node' | 'log'>) {
    this.#core = core;
    this.#isBrief = core.node.isLeader;
  }

  /** Before this time the leader does not quiesce. */
  get notBefore(): number {
    return Math.max(this.#notBefore, this.#requests.until);
  }

  get report(): number {
    return this.#isBrief && this.#core.node.isLeader ? SLEEP.allowed : SLEEP.supported;
  }

  isSparse(now: number): boolean {
    return now >= this.#requests.until;
  }

  requested(now: number): void {
    if (this.#requests.note(now)) this.#isBrief = false;
  }

  /** Call it before the message is stepped. */
  received({ type }: Message, now: number): void {
    // A follower that has missed its leader must be told when to quiesce.
    if (type === 'pre-vote') this.#isBrief = false;
    if (type !== 'read-index') return;
    this.requested(now);
    // A quiescent leader confirms these too, but without a connection.
    if (!this.isSparse(now)) this.#core.node.wake(now);
  }

  stayAwake(until: number): void {
    this.#notBefore = Math.max(this.#notBefore, until);
    this.#allowedBy = 0;
    this.#isBrief = false;
  }

  heard(peer: number, { sleep }: Report): void {
    if (sleep === undefined) this.#capable.delete(peer);
    else this.#capable.add(peer);
    this.#allowedBy = sleep === SLEEP.allowed ? peer : 0;
  }

  /** Call it after each step. `isIdle`: no request waits for this replica. */
  stepped(now: number, isIdle: boolean): void {
    const { node } = this.#core;
    if (!node.isLeader) {
      if (isIdle && this.#allowedBy === node.leader && now >= this.#notBefore) node.quiesceFollower();
      this.#isBrief = false;
    }
    this.#wokeAt = node.isQuiescent ? undefined : (this.#wokeAt ?? now);
    if (now - (this.#wokeAt ?? now) > BRIEF_MS) this.#isBrief = false;
  }

  /** On a leader. Does nothing while a follower is behind. */
  quiesce(): void {
    const { node } = this.#core;
    const wasBrief = this.#isBrief;
    node.quiesce((id) => wasBrief && this.#capable.has(id));
    this.#isBrief ||= node.isQuiescent;
  }
}
