import {
  type BatchEntry,
  encodeEntry,
  type Format,
  KIND,
  type ProposalHead,
  setEntryTime,
  withRiders,
  writtenKeys,
} from '../../../../src/protocol/storage/commands.ts';
import { decodeProposalHead } from '../../../../src/protocol/storage/nearby.ts';
import type { Outcome } from '../../../keyspace/state.ts';
import type { Entry } from '../../../raft/types.ts';
import { requireOpenForProposal } from '../closed.ts';
import type { Core } from '../core.ts';
import type { Host } from '../host.ts';
import { earliest } from '../leadership/leader-alarm.ts';
import type { Pairing } from '../leadership/pairing.ts';
import type { ReadBarrier } from '../reads/read-barrier.ts';
import { Rejection } from '../rejection.ts';
import { AwaitedOutcomes } from './awaited-outcomes.ts';
import { HeldWrites } from './held-writes.ts';
import { isOutdated } from './preconditions.ts';
import { inspectBatch, Proposals, type Waiter } from './proposals.ts';
import { SharedEntries } from './shared-entries.ts';
import { zeroStaleSecrets } from './stale-secrets.ts';
import { reserveUncommitted } from './uncommitted.ts';

export interface ProposerParts {
  format: Format;
  readBarrier: ReadBarrier;
  pairing: Pairing;
  /** The highest feature level that every member reads. */
  commonLevel(): number;
  allKnowRiders(): boolean;
  /** Whether entries of an earlier instance are not applied yet. */
  isInDoubt(): boolean;
  logTime(): number;
}

/** Proposals that may await their commit. Further ones are rejected as `overloaded` before they enter the log. */
const MAX_PROPOSALS = 4_096;

/** A proposal that is accepted, but not in the log yet. */
interface Accepted extends BatchEntry, Waiter {
  outcome: Promise<Outcome>;
}

const ignore = (): void => undefined;

/**
 * Gathers the Worker's proposals until the driver's next step, appends them in their order, and reports their outcomes. If
 * `propose` rejects with anything but `unknown`, that attempt was not applied, which the Worker relies on when it retries
 * or reports an error.
 */
export class Proposer {
  readonly #core: Core;
  readonly #host: Pick<Host, 'group' | 'memory' | 'checkQuota'>;
  readonly #parts: ProposerParts;
  readonly #proposals = new Proposals();
  #isStopped = false;
  #gathered: Accepted[] = [];
  #gatheredBytes = 0;
  readonly #held = new HeldWrites<Accepted>();
  readonly awaited: AwaitedOutcomes = new AwaitedOutcomes();

  constructor(core: Core, host: Pick<Host, 'group' | 'memory' | 'checkQuota'>, parts: ProposerParts) {
    this.#core = core;
    this.#host = host;
    this.#parts = parts;
  }

  /** Held proposals need only their own timer. */
  get pending(): boolean {
    return this.#size > this.#held.all.length;
  }

  get #size(): number {
    return this.#proposals.size + this.#gathered.length + this.#held.all.length;
  }

  get deadline(): number | undefined {
    return earliest(this.#held.deadline, this.awaited.deadline);
  }

  tick(now: number): void {
    this.awaited.expire(now);
    // Also while the driver is busy, or the timer would be set to the past.
    if (now >= (this.#held.deadline ?? Infinity)) this.flush(now);
  }

  async propose(payload: Uint8Array, suspect: number): Promise<Outcome> {
    const { format, readBarrier, pairing } = this.#parts;
    await this.#core.findLeader(suspect);
    const state = this.#core.state();
    const entry = encodeEntry(KIND.batch, this.#parts.logTime(), payload, state.scalars.level);
    const { keys, level, command } = inspectBatch(entry, format);
    if (!this.#core.node.isLeader) throw new Rejection('notLeader');
    try {
      if (this.#size >= MAX_PROPOSALS) throw new Rejection('overloaded');
      requireOpenForProposal({ group: this.#host.group, state }, payload);
      this.#host.checkQuota(state, payload);
      zeroStaleSecrets(state, command);
      if (pairing.isPossible && isOutdated(state, decodeProposalHead(payload))) return { type: 'policyMoved' };
      return await this.#accept({
        entry: level <= state.scalars.level ? entry : this.#encodeAt(level, payload),
        command,
      });
    } finally {
      for (const key of keys) readBarrier.unlock(key);
    }
  }

  /** Appends a command of the leader's own, which may write `keys`. */
  proposeOwn(entry: Uint8Array, keys: readonly string[], now: number): void {
    const result = this.#core.node.propose(entry, now);
    if (result.ok && keys.length > 0)
      this.#proposals.add(result.index, result.term, [{ id: '', keys, resolve: ignore, reject: ignore }]);
  }

  /** Appends what is gathered. Call it before each `Ready`. */
  flush(now: number): void {
    const isDue = now >= (this.#held.deadline ?? Infinity);
    if (this.#gathered.length === 0 && !isDue) return;
    const time = this.#parts.logTime();
    // If dividing fails on a storage error, `stop` must still find the proposals.
    const entries = this.#divide(this.#gathered, isDue, time);
    this.#takeGathered();
    for (const members of entries) this.#append(members, time, now);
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
    for (const { reject } of [...this.#takeGathered(), ...this.#held.take(this.#core.now())])
      reject(new Rejection('notLeader'));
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

  #accept({ entry, command }: BatchEntry): Promise<Outcome> {
    if (this.#isStopped) throw new Rejection('unavailable');
    const core = this.#core;
    const now = core.now();
    core.touch(now);
    const reserved = reserveUncommitted(
      this.#host.memory,
      core.node.unappliedBytes + this.#gatheredBytes,
      entry.length,
    );
    const { promise: outcome, resolve, reject } = Promise.withResolvers<Outcome>();
    const accepted = { entry, command, id: command.proposal, keys: writtenKeys(command), outcome, resolve, reject };
    if (this.#parts.allKnowRiders() && this.#held.hold(accepted, core.state(), now)) core.arm();
    else {
      this.#gathered.push(accepted);
      this.#gatheredBytes += entry.length;
      this.#announce(accepted);
      core.scheduleStep();
    }
    return reserved === undefined ? outcome : outcome.finally(reserved.release);
  }

  /** Makes reads of its keys wait for a proposal whose place in the log is fixed. */
  #announce({ keys, outcome }: Accepted): void {
    if (this.#parts.pairing.isPossible) this.#parts.readBarrier.pendingWrites.add(keys, outcome);
  }

  #takeGathered(): Accepted[] {
    const gathered = this.#gathered;
    this.#gathered = [];
    this.#gatheredBytes = 0;
    return gathered;
  }

  #takeHeld(): Accepted[] {
    const held = this.#held.take(this.#core.now());
    for (const each of held) this.#announce(each);
    return held;
  }

  /** The proposals of each new entry. Held writes follow if they are due, or if the last entry can carry them. */
  #divide(gathered: Accepted[], isDue: boolean, time: number): Accepted[][] {
    if (gathered.length + this.#held.all.length === 1 || !this.#canShare)
      return [...gathered, ...(isDue ? this.#takeHeld() : [])].map((each) => [each]);
    const shared = new SharedEntries<Accepted>(this.#core.state(), this.#proposals.effects(), time);
    for (const each of gathered) shared.add(each);
    if (isDue || shared.isOpen) {
      const uncertain = this.#held.all.filter((each) => !shared.addIfCertain(each));
      for (const each of uncertain) shared.add(each);
      this.#takeHeld();
    }
    return shared.entries;
  }

  /** A leader knows the effects of all unapplied entries once it has applied one of its own term, and all that it inherited. */
  get #canShare(): boolean {
    const { node, log } = this.#core;
    return log.term(node.applied) === node.term && !this.#parts.isInDoubt() && this.#parts.allKnowRiders();
  }

  #append(members: Accepted[], time: number, now: number): void {
    const entry = members.length === 1 ? members[0]!.entry : withRiders(members[0]!, members.slice(1));
    setEntryTime(entry, time);
    const result = this.#core.node.propose(entry, now);
    if (result.ok) {
      // Without the members' own entries, which would be a third copy of their bytes.
      const waiters = members.map(({ id, keys, resolve, reject }) => ({ id, keys, resolve, reject }));
      this.#proposals.add(result.index, result.term, waiters);
    } else
      for (const { reject } of members)
        reject(new Rejection(result.reason === 'overloaded' ? 'overloaded' : 'notLeader'));
  }
}
