/**
 * Each log entry is a billed row on every replica, so consecutive proposals share one. An entry has only the conditions of
 * its first proposal, the *carrier*. The others, its *riders*, would fail with it and are not checked again, so only
 * proposals that are certain to commit share an entry.
 */
import { type BatchCommand, type BatchEntry, levelOf } from '../../../../src/protocol/storage/commands.ts';
import { type Condition, isPolicyKey } from '../../../../src/protocol/storage/keyspace.ts';
import { Outcomes } from '../../../keyspace/outcomes.ts';
import { holds, type StateMachine } from '../../../keyspace/state.ts';
import type { Effects } from './proposals.ts';

const MAX_BYTES = 512 << 10;
const MAX_PROPOSALS = 256;

/** Divides proposals into entries, in their order, so each has the outcome and revisions that it would have alone. */
export class SharedEntries<Member extends BatchEntry & Effects> {
  /** The proposals of each entry, its carrier first. */
  readonly entries: Member[][] = [];
  readonly #state: StateMachine;
  readonly #time: number;
  /** What lies between the applied state and the next proposal. */
  readonly #ahead = { keys: new Set<string>(), ids: new Set<string>(), writesPolicy: false };
  /** The last entry, if it can take riders. */
  #open: { members: Member[]; bytes: number } | undefined;

  /** `unapplied` must cover every entry after the applied state. `time` is the log time of the new entries. */
  constructor(state: StateMachine, unapplied: Iterable<Effects>, time: number) {
    this.#state = state;
    this.#time = time;
    for (const effects of unapplied) this.#note(effects);
  }

  get isOpen(): boolean {
    return this.#open !== undefined;
  }

  add(member: Member): void {
    if (this.addIfCertain(member)) return;
    this.entries.push([member]);
    this.#open = undefined;
    this.#note(member);
  }

  addIfCertain(member: Member): boolean {
    const { entry, command } = member;
    if (entry.length >= MAX_BYTES || levelOf(command) > 0 || !this.#isCertain(command)) return false;
    let open = this.#open;
    const fits = open !== undefined && open.members.length < MAX_PROPOSALS && open.bytes + entry.length <= MAX_BYTES;
    if (open === undefined || !fits || !this.#makesOneRevision(command)) {
      open = this.#open = { members: [], bytes: 0 };
      this.entries.push(open.members);
    }
    open.members.push(member);
    open.bytes += entry.length;
    this.#note(member);
    return true;
  }

  #isCertain({ proposal, policyRevision, conditions }: BatchCommand): boolean {
    const { ids, writesPolicy } = this.#ahead;
    if (!Outcomes.accepts(proposal, this.#time) || ids.has(proposal) || this.#state.mayHaveDecided(proposal))
      return false;
    if (policyRevision !== undefined && (writesPolicy || policyRevision < this.#state.scalars.policy)) return false;
    return conditions.every((condition) => this.#willHold(condition));
  }

  /** The state machine finds a rider's outcome by counting revisions. */
  #makesOneRevision({ operations }: BatchCommand): boolean {
    const [only] = operations;
    if (only === undefined || operations.length > 1) return false;
    return only.type === 'put' || (only.type === 'delete' && this.#willHold({ type: 'exists', key: only.key }));
  }

  #willHold(condition: Condition): boolean {
    return !this.#ahead.keys.has(condition.key) && holds(condition, this.#state.get(condition.key));
  }

  #note({ id, keys }: Effects): void {
    const ahead = this.#ahead;
    ahead.ids.add(id);
    for (const key of keys) {
      ahead.keys.add(key);
      ahead.writesPolicy ||= isPolicyKey(key);
    }
  }
}
