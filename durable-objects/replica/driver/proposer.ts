import { encodeEntry, type Format, KIND, withRiders, writtenKeys } from '../../../src/protocol/commands.ts';
import { decodeProposalHead, type ProposalHead } from '../../../src/protocol/nearby.ts';
import type { Outcome } from '../../keyspace/state.ts';
import type { Entry } from '../../raft/types.ts';
import { AwaitedOutcomes } from './awaited-outcomes.ts';
import { requireOpenForProposal } from './closed.ts';
import type { Core } from './core.ts';
import { certainOf, HeldRenewals, type Proposal, type Renewal } from './held-renewals.ts';
import type { Host } from './host.ts';
import { earliest } from './leader-alarm.ts';
import type { Pairing } from './pairing.ts';
import { isOutdated } from './preconditions.ts';
import { inspectBatch, Proposals } from './proposals.ts';
import type { ReadBarrier } from './read-barrier.ts';
import { Rejection } from './rejection.ts';
import { zeroStaleSecrets } from './stale-secrets.ts';
import { reserveUncommitted } from './uncommitted.ts';

export interface ProposerParts {
  format: Format;
  readBarrier: ReadBarrier;
  pairing: Pairing;
  /** The highest feature level that every member reads. */
  commonLevel(): number;
  allKnowRiders(): boolean;
  logTime(): number;
}

/** Leaves room for riders below the limit of an entry. */
const MAX_CARRIER_BYTES = 256 << 10;

/**
 * Appends the Worker's proposals and reports their outcomes. If `propose` rejects with anything but `unknown`, that
 * attempt was not applied, which the Worker relies on when it retries or reports an error.
 */
export class Proposer {
  readonly #core: Core;
  readonly #host: Pick<Host, 'group' | 'memory' | 'checkQuota'>;
  readonly #parts: ProposerParts;
  readonly #proposals = new Proposals();
  #isStopped = false;
  readonly #held = new HeldRenewals();
  readonly awaited: AwaitedOutcomes = new AwaitedOutcomes();

  constructor(core: Core, host: Pick<Host, 'group' | 'memory' | 'checkQuota'>, parts: ProposerParts) {
    this.#core = core;
    this.#host = host;
    this.#parts = parts;
  }

  get pending(): boolean {
    return this.#proposals.pending || this.#held.deadline !== undefined;
  }

  get deadline(): number | undefined {
    return earliest(this.#held.deadline, this.awaited.deadline);
  }

  tick(now: number): void {
    this.awaited.expire(now);
    if (now < (this.#held.deadline ?? Infinity)) return;
    const [first, ...others] = this.#held.take();
    first!.settle(this.#appendHeld(first!, others));
  }

  async propose(payload: Uint8Array, suspect: number): Promise<Outcome> {
    const { format, readBarrier, pairing } = this.#parts;
    await this.#core.findLeader(suspect);
    const state = this.#core.state();
    const entry = encodeEntry(KIND.batch, this.#parts.logTime(), payload, state.scalars.level);
    const { keys, level, command } = inspectBatch(entry, format);
    if (!this.#core.node.isLeader) throw new Rejection('notLeader');
    try {
      if (this.#proposals.full) throw new Rejection('overloaded');
      requireOpenForProposal({ group: this.#host.group, state }, payload);
      this.#host.checkQuota(state, payload);
      zeroStaleSecrets(state, command);
      if (pairing.isPossible && isOutdated(state, decodeProposalHead(payload))) return { type: 'policyMoved' };
      const written = writtenKeys(command);
      if (level > 0 || entry.length > MAX_CARRIER_BYTES)
        return await this.#append(level <= state.scalars.level ? entry : this.#encodeAt(level, payload), written);
      return await (this.#hold({ payload, command }) ?? this.#appendWith(entry, written, this.#held.take()));
    } finally {
      for (const key of keys) readBarrier.unlock(key);
    }
  }

  /** On a follower: the outcome of a proposal that is on its way to the leader. A rejection says nothing about it. */
  async outcomeOf(head: ProposalHead): Promise<Outcome> {
    const state = this.#core.state();
    if (state.mayHaveDecided(head.id)) throw new Rejection('unavailable');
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
    for (const { settle } of this.#held.take()) settle(Promise.reject(new Rejection('notLeader')));
  }

  stop(): void {
    this.#isStopped = true;
    this.giveUp();
    this.awaited.expire();
  }

  /** Throws a rejection unless every member reads the level. */
  #encodeAt(level: number, batch: Uint8Array): Uint8Array {
    if (this.#parts.commonLevel() >= level) return encodeEntry(KIND.batch, this.#parts.logTime(), batch, level);
    // A resumed leader has no reports until it calls its peers.
    this.#parts.readBarrier.linearizable().catch(() => undefined);
    throw new Rejection('unavailable');
  }

  /** Undefined unless the proposal waits for another entry. */
  #hold(proposal: Proposal): Promise<Outcome> | undefined {
    const outcome = this.#parts.allKnowRiders()
      ? this.#held.hold(proposal, this.#core.state(), this.#core.now())
      : undefined;
    if (outcome !== undefined) this.#core.arm();
    return outcome;
  }

  #appendHeld({ payload, command }: Proposal, others: Renewal[] = []): Promise<Outcome> {
    const entry = encodeEntry(KIND.batch, this.#parts.logTime(), payload, this.#core.state().scalars.level);
    return this.#appendWith(entry, writtenKeys(command), others);
  }

  /** A renewal gets an entry of its own if it cannot ride, or if the batch that it rode with fails. */
  #appendWith(entry: Uint8Array, keys: string[], renewals: Renewal[]): Promise<Outcome> {
    if (renewals.length === 0) return this.#append(entry, keys);
    const { node, log } = this.#core;
    // Only then are all unapplied entries this leader's own.
    const isCurrent = log.term(node.applied) === node.term;
    const pending = [...this.#proposals.keys, ...keys];
    const riders = isCurrent ? certainOf(renewals, this.#core.state(), pending, this.#parts.logTime()) : [];
    const shared =
      riders.length === 0
        ? entry
        : withRiders(
            entry,
            riders.map(({ payload }) => payload),
          );
    const outcome = this.#append(shared, [...keys, ...riders.map(({ key }) => key)]);
    for (const renewal of renewals) {
      const own = (of: Outcome): Outcome | Promise<Outcome> =>
        (of.type === 'done' && of.riders?.get(renewal.command.proposal)) || this.#appendHeld(renewal);
      renewal.settle(riders.includes(renewal) ? outcome.then(own) : this.#appendHeld(renewal));
    }
    return outcome;
  }

  #append(entry: Uint8Array, keys: readonly string[]): Promise<Outcome> {
    try {
      if (this.#isStopped) throw new Rejection('unavailable');
      const outcome = this.#enter(entry, keys);
      if (this.#parts.pairing.isPossible) this.#parts.readBarrier.pendingWrites.add(keys, outcome);
      return outcome;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #enter(entry: Uint8Array, keys: readonly string[]): Promise<Outcome> {
    const { node } = this.#core;
    const now = this.#core.now();
    this.#core.touch(now);
    const reserved = reserveUncommitted(this.#host.memory, node.unappliedBytes, entry.length);
    const result = node.propose(entry, now);
    if (!result.ok) reserved?.release();
    if (!result.ok) throw new Rejection(result.reason === 'overloaded' ? 'overloaded' : 'notLeader');
    this.#core.scheduleStep();
    const outcome = this.#proposals.add(result.index, result.term, keys);
    return reserved === undefined ? outcome : outcome.finally(reserved.release);
  }
}
