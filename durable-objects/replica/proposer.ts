import { encodeEntry, type Format, KIND } from '../../src/protocol/commands.ts';
import { decodeProposalHead, type ProposalHead } from '../../src/protocol/nearby.ts';
import type { Outcome } from '../keyspace/state.ts';
import type { Entry } from '../raft/types.ts';
import { AwaitedOutcomes } from './awaited-outcomes.ts';
import { requireOpenForProposal } from './closed.ts';
import type { Core } from './core.ts';
import type { Host } from './host.ts';
import type { Pairing } from './pairing.ts';
import { isOutdated } from './preconditions.ts';
import { inspectBatch, Proposals } from './proposals.ts';
import type { Reading } from './reading.ts';
import { Refusal } from './refusal.ts';
import { zeroStaleSecrets } from './stale-secrets.ts';
import { reserveUncommitted } from './uncommitted.ts';

export interface ProposerParts {
  format: Format;
  reading: Reading;
  pairing: Pairing;
  /** The highest feature level that every member reads. */
  commonLevel(): number;
  logTime(): number;
}

/** Takes the Worker's proposals into the log, and reports their outcomes. */
export class Proposer {
  readonly #core: Core;
  readonly #host: Pick<Host, 'group' | 'memory' | 'checkQuota'>;
  readonly #parts: ProposerParts;
  readonly #proposals = new Proposals();
  readonly awaited: AwaitedOutcomes = new AwaitedOutcomes();

  constructor(core: Core, host: Pick<Host, 'group' | 'memory' | 'checkQuota'>, parts: ProposerParts) {
    this.#core = core;
    this.#host = host;
    this.#parts = parts;
  }

  get pending(): boolean {
    return this.#proposals.pending;
  }

  /** Refuses with `notLeader`, `overloaded` or `malformed` when the batch is certainly not in the log. */
  async propose(payload: Uint8Array, suspect: number): Promise<Outcome> {
    const { format, reading, pairing } = this.#parts;
    await this.#core.findLeader(suspect);
    const state = this.#core.state();
    const entry = encodeEntry(KIND.batch, this.#parts.logTime(), payload, state.scalars.level);
    const { keys, level, command } = inspectBatch(entry, format);
    if (!this.#core.node.isLeader) throw new Refusal('notLeader');
    try {
      if (this.#proposals.full) throw new Refusal('overloaded');
      requireOpenForProposal({ group: this.#host.group, state }, payload);
      this.#host.checkQuota?.(state, payload);
      zeroStaleSecrets(state, command);
      const { isPossible: pairs } = pairing;
      if (pairs && isOutdated(state, decodeProposalHead(payload))) return { type: 'policyMoved' };
      const outcome = this.#append(level <= state.scalars.level ? entry : this.#encodeAt(level, payload));
      if (pairs) reading.pendingWrites.add(command, outcome);
      return await outcome;
    } finally {
      for (const key of keys) reading.turnDone(key);
    }
  }

  /** On a follower: the outcome of a proposal that is on its way to the leader. A refusal says nothing about it. */
  async outcomeOf(head: ProposalHead): Promise<Outcome> {
    const state = this.#core.state();
    if (state.mayHaveDecided(head.id)) throw new Refusal('unavailable');
    if (isOutdated(state, head)) return { type: 'policyMoved' };
    const outcome = this.awaited.add(head.id, this.#core.now());
    this.#core.arm();
    return outcome;
  }

  applied(entry: Entry, outcome: Outcome | undefined): void {
    this.#proposals.applied(entry, outcome);
    this.awaited.applied(entry, outcome);
  }

  /** What was proposed here may still commit, through other replicas. */
  giveUp(): void {
    this.#proposals.giveUp();
  }

  /** Throws a refusal unless every member reads the level. */
  #encodeAt(level: number, batch: Uint8Array): Uint8Array {
    if (this.#parts.commonLevel() >= level) return encodeEntry(KIND.batch, this.#parts.logTime(), batch, level);
    // A resumed leader has no reports until it calls its peers.
    this.#parts.reading.linearizable().catch(() => undefined);
    throw new Refusal('unavailable');
  }

  #append(entry: Uint8Array): Promise<Outcome> {
    const { node } = this.#core;
    const now = this.#core.now();
    this.#core.touch(now);
    const reserved = reserveUncommitted(this.#host.memory, node.unappliedBytes, entry.length);
    const result = node.propose(entry, now);
    if (!result.ok) reserved?.release();
    if (!result.ok) throw new Refusal(result.reason === 'overloaded' ? 'overloaded' : 'notLeader');
    this.#core.turnSoon();
    const outcome = this.#proposals.add(result.index, result.term);
    return reserved === undefined ? outcome : outcome.finally(reserved.release);
  }
}
