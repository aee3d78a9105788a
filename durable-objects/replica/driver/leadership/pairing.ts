import type { Core } from '../core.ts';
import { PAIRS, type Report } from './reports.ts';

/**
 * Decides where the pair rules (`raft/pairs.ts`) apply: only across locations, where the round trip that they save is
 * worth their messages, and only while no member reports a release without them.
 */
export class Pairing {
  readonly #core: Pick<Core, 'node' | 'log'>;
  readonly #isSpread: () => boolean;
  /** What each peer reported last, unless a call to it has failed since: it may be back with older code. */
  readonly #reported = new Map<number, number>();

  /** `isSpread`: whether the replicas are in more than one location. */
  constructor(core: Pick<Core, 'node' | 'log'>, isSpread: () => boolean) {
    this.#core = core;
    this.#isSpread = isSpread;
  }

  /** Whether followers of this replica may acknowledge a write before it does. */
  get isPossible(): boolean {
    return this.#isSpread() && this.#core.node.isLeader && this.#core.log.membership.voters.length === 3;
  }

  get report(): number {
    return this.#isActive ? PAIRS.active : PAIRS.supported;
  }

  /** Whether this replica follows a leader that applies the rules. */
  get followsActive(): boolean {
    const { node } = this.#core;
    return node.isVoter && this.#reported.get(node.leader) === PAIRS.active;
  }

  pairsWith(peer: number): boolean {
    return this.#isActive && this.#reported.has(peer);
  }

  heard(peer: number, { pairs = PAIRS.unsupported }: Pick<Report, 'pairs'>): void {
    this.#reported.set(peer, pairs);
  }

  unreachable(peer: number): void {
    if (this.#reported.get(peer) !== PAIRS.unsupported) this.#reported.delete(peer);
  }

  get #isActive(): boolean {
    if (!this.isPossible) return false;
    const { members, membership } = this.#core.log;
    const isOlder = (id: number): boolean => this.#reported.get(id) === PAIRS.unsupported;
    return membership.votersOutgoing.length === 0 && !members.some(isOlder);
  }
}
