import { type BatchCommand, type Command, type Format, levelOf } from '../../../src/protocol/commands.ts';
import { fitsRow, MAX_PROPOSAL_BYTES, ROW_PART_BYTES } from '../../../src/protocol/sizes.ts';
import type { Outcome } from '../../keyspace/state.ts';
import type { Entry } from '../../raft/types.ts';
import { Rejection } from './rejection.ts';

/** Proposals that may await their commit. Further ones are rejected as `overloaded` before they enter the log. */
const MAX_PROPOSALS = 4_096;

interface Proposal {
  term: number;
  /** The keys that it writes. */
  keys: readonly string[];
  resolve: (outcome: Outcome) => void;
  reject: (reason: Rejection) => void;
}

/**
 * The entries that this leader has appended, until they are applied. A waiter gets an outcome only if both index and
 * term match, because another leader may have put a different entry at that index.
 */
export class Proposals {
  readonly #waiting = new Map<number, Proposal>();

  get pending(): boolean {
    return this.#waiting.size > 0;
  }

  get full(): boolean {
    return this.#waiting.size >= MAX_PROPOSALS;
  }

  /** The keys that the unapplied entries write. */
  get keys(): string[] {
    return [...this.#waiting.values()].flatMap(({ keys }) => keys);
  }

  /** Resolves with the entry's outcome. Rejects with `notLeader` if another entry replaced it. */
  add(index: number, term: number, keys: readonly string[] = []): Promise<Outcome> {
    // An index repeats when this replica leads again after its log was truncated. Another replica may hold the old entry.
    this.#waiting.get(index)?.reject(new Rejection('unknown'));
    return new Promise((resolve, reject) => {
      this.#waiting.set(index, { term, keys, resolve, reject });
    });
  }

  applied({ index, term }: Entry, outcome: Outcome | undefined): void {
    const proposal = this.#waiting.get(index);
    if (proposal === undefined) return;
    this.#waiting.delete(index);
    if (proposal.term === term && outcome !== undefined) proposal.resolve(outcome);
    else proposal.reject(new Rejection('notLeader'));
  }

  /** Rejects all as `unknown`, because they may still commit through other replicas. */
  giveUp(): void {
    for (const { reject } of this.#waiting.values()) reject(new Rejection('unknown'));
    this.#waiting.clear();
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
