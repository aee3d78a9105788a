/**
 * Narrows the history that a lagging watch reads. Without it, thousands of watches that resume after a deploy would each
 * scan every change since their last bookmark. It is built on demand, in memory, and may include false matches.
 */

import type { Revision, Selector } from '../../src/protocol/storage/keyspace.ts';
import { decodeMeta } from '../../src/protocol/storage/records.ts';
import { BudgetedCache } from '../../src/util/budgeted-cache.ts';
import { MemoryBudget } from '../../src/util/memory-budget.ts';
import { checksum } from './checksum.ts';
import { EVERYTHING, type KeyChange, type Range, rangeOf } from './storage.ts';
import { equalitiesOf, prefixesOf, selectableTerms } from './watch-index.ts';

const BLOCK_REVISIONS = 256;
/** A mark is a term's hash with the revision's offset in the low byte, small enough to be an unboxed integer. */
const HASH_MASK = 0x3fffff00;
const CACHE_BYTES = 6 << 20;
/** So few revisions are cheaper to read than to index or to skip. */
const FEW = 4;

/** `after < revision <= through`. */
export interface Span {
  after: Revision;
  through: Revision;
}

interface Block extends Span {
  marks: number[];
}

export interface HistorySource {
  changes(after: Revision, through: Revision, range: Range): KeyChange[];
  meta(revision: Revision): Uint8Array;
}

const hashOf = (term: string): number => checksum(term) & HASH_MASK;
const blockStart = (after: Revision): Revision => after - (after % BLOCK_REVISIONS);
export const blockEnd = (after: Revision): Revision => blockStart(after) + BLOCK_REVISIONS;

export class HistoryIndex {
  /** Changes and records that were read to build the index. */
  readonly reads = { changes: 0, records: 0 };
  readonly #source: HistorySource;
  readonly #blocks: BudgetedCache<string, Block>;

  constructor(source: HistorySource, budget = new MemoryBudget(CACHE_BYTES)) {
    this.#source = source;
    this.#blocks = new BudgetedCache(CACHE_BYTES, ({ marks }, key) => 8 * marks.length + key.length + 128, budget);
  }

  /** The parts of `span` that may concern a watch. It must not be compacted, nor go past {@link blockEnd}. */
  narrow(span: Span, prefix: string, selector: Selector | undefined): Span[] {
    const byPrefix = this.#marks(span, EVERYTHING, ({ key }) => prefixesOf(key));
    let revisions = find(byPrefix, span, [prefix]);
    for (const terms of selector === undefined ? [] : equalitiesOf(selector)) {
      if (revisions.length <= FEW) break;
      const byTerm = this.#marks(span, rangeOf(prefix), (change) => this.#termsOf(change));
      const matching = new Set(find(byTerm, span, terms));
      revisions = revisions.filter((revision) => matching.has(revision));
    }
    return spansOf(revisions);
  }

  #termsOf({ revision, previous, deleted }: KeyChange): Set<string> {
    const sides = [deleted ? 0 : revision, previous].filter((side) => side > 0);
    this.reads.records += sides.length;
    return new Set(sides.flatMap((side) => selectableTerms(decodeMeta(this.#source.meta(side)))));
  }

  #marks({ after, through }: Span, range: Range, termsOf: (change: KeyChange) => Iterable<string>): number[] {
    const key = `${blockStart(after)} ${range.from}`;
    const cached = this.#blocks.get(key);
    // What lies between an older part and this one may be compacted.
    const known = cached !== undefined && cached.through >= after ? cached : { after, through: after, marks: [] };
    if (known.after <= after && known.through >= through) return known.marks;
    const read = (from: Revision, to: Revision): number[] => {
      if (from >= to) return [];
      this.reads.changes += to - from;
      return this.#source.changes(from, to, range).flatMap((change) => {
        return Array.from(termsOf(change), (term) => hashOf(term) + ((change.revision - 1) % BLOCK_REVISIONS));
      });
    };
    const marks = read(after, known.after).concat(known.marks, read(known.through, through));
    this.#blocks.set(key, { after: Math.min(after, known.after), through: Math.max(through, known.through), marks });
    return marks;
  }
}

function find(marks: readonly number[], { after, through }: Span, terms: readonly string[]): Revision[] {
  const hashes = new Set(terms.map(hashOf));
  return marks
    .filter((mark) => hashes.has(mark & HASH_MASK))
    .map((mark) => blockStart(after) + (mark % BLOCK_REVISIONS) + 1)
    .filter((revision) => revision > after && revision <= through);
}

function spansOf(revisions: readonly Revision[]): Span[] {
  const spans: Span[] = [];
  for (const revision of revisions) {
    const last = spans.at(-1);
    if (last !== undefined && revision - last.through <= FEW) last.through = revision;
    else spans.push({ after: revision - 1, through: revision });
  }
  return spans;
}
