import { type BatchCommand, type Command, type Format, levelOf } from '../../../../src/protocol/storage/commands.ts';
import { fitsRow, MAX_PROPOSAL_BYTES, ROW_PART_BYTES } from '../../../../src/protocol/storage/sizes.ts';
import type { Outcome } from '../../../keyspace/state.ts';
import type { Entry } from '../../../raft/types.ts';
import { Rejection } from '../rejection.ts';

/** What an unapplied proposal may change. */
export interface Effects {
  /** Empty if it has none. */
  id: string;
  /** The keys that it writes. */
  keys: readonly string[];
}

export interface Waiter extends Effects {
  resolve: (outcome: Outcome) => void;
  reject: (reason: Rejection) => void;
}

/**
 * The entries that this leader has appended, until they are applied. A waiter gets an outcome only if both index and
 * term match, because another leader may have put a different entry at that index.
 */
export class Proposals {
  readonly #entries = new Map<number, { term: number; waiters: readonly Waiter[] }>();
  #size = 0;

  /** Counts proposals, of which an entry may have several. */
  get size(): number {
    return this.#size;
  }

  *effects(): Iterable<Effects> {
    for (const { waiters } of this.#entries.values()) yield* waiters;
  }

  /** `waiters`: the carrier, then its riders. They are rejected with `notLeader` if another entry replaces this one. */
  add(index: number, term: number, waiters: readonly Waiter[]): void {
    // An index repeats when this replica leads again after its log was truncated. Another replica may hold the old entry.
    for (const { reject } of this.#take(index)?.waiters ?? []) reject(new Rejection('unknown'));
    this.#entries.set(index, { term, waiters });
    this.#size += waiters.length;
  }

  applied({ index, term }: Entry, outcome: Outcome | undefined): void {
    const appended = this.#take(index);
    if (appended === undefined) return;
    if (appended.term === term && outcome !== undefined) settle(appended.waiters, outcome);
    else for (const { reject } of appended.waiters) reject(new Rejection('notLeader'));
  }

  /** Rejects all as `unknown`, because they may still commit through other replicas. */
  giveUp(): void {
    for (const { waiters } of this.#entries.values())
      for (const { reject } of waiters) reject(new Rejection('unknown'));
    this.#entries.clear();
    this.#size = 0;
  }

  #take(index: number) {
    const appended = this.#entries.get(index);
    this.#entries.delete(index);
    this.#size -= appended?.waiters.length ?? 0;
    return appended;
  }
}

/** A rider without an outcome was not applied, and the Worker sends it again. */
function settle(waiters: readonly Waiter[], outcome: Outcome): void {
  const riders = outcome.type === 'done' ? outcome.riders : undefined;
  for (const [i, { id, resolve, reject }] of waiters.entries()) {
    const own = i === 0 ? outcome : riders?.get(id);
    if (own === undefined) reject(new Rejection('unavailable'));
    else resolve(own);
  }
}

/** Decodes a batch, and rejects one that is malformed or too large. In the log it would stop every replica. */
export function inspectBatch(
  entry: Uint8Array,
  format: Format,
): { keys: string[]; level: number; command: BatchCommand } {
  if (entry.length > MAX_PROPOSAL_BYTES) throw new Rejection('tooLarge');
  let command: Command;
  try {
    command = format.decode(entry);
  } catch {
    throw new Rejection('malformed');
  }
  if (command.kind !== 'batch' || command.riders !== undefined) throw new Rejection('malformed');
  const isStorable = (each: (typeof command.operations)[number]): boolean =>
    each.type !== 'put' || fitsRow(each.key, each.body, each.work);
  if (entry.length > ROW_PART_BYTES / 2 && !command.operations.every(isStorable)) throw new Rejection('tooLarge');
  return { keys: command.conditions.map(({ key }) => key), level: levelOf(command), command };
}
