/** Reads the state at any retained revision in bounded steps, without writing and without loading values. */

import { byKey, isBefore, positionOf, successor } from '../../src/protocol/storage/key-order.ts';
import type { RecordMeta, Revision } from '../../src/protocol/storage/keyspace.ts';
import { decodeMeta, metaOf } from '../../src/protocol/storage/records.ts';
import { passes } from '../../src/protocol/storage/selector-match.ts';
import type { MemoryBudget } from '../../src/util/memory-budget.ts';
import { candidatesOf, type Filter } from './candidates.ts';
import { type Difference, type Overlay, PastOverlays, unwrittenOverlay } from './overlays.ts';
import { between } from './recent.ts';
import { BATCH_ROWS, EVERYTHING, type KeyChange, type Range, type RecordRef, type Storage } from './storage.ts';
import type { Unwritten } from './unwritten.ts';

/** The work of one step, in rows. */
export const STEP_ROWS = 1_024;
/** To read metadata out of a version, SQLite reads its whole row. This many bytes count as one row of work. */
const BYTES_PER_ROW = 4_096;
const COUNT_ROWS = 8_192;
const KEPT_COUNTS = 64;

/** The number of keys in a range at a revision. */
interface Count extends Range {
  revision: Revision;
  count: number;
}

export const sizeOfRef = (ref: RecordRef): number => ref.record?.length ?? ref.size!;

/** For a ref that was selected with its metadata. */
export const metaOfRef = (ref: RecordRef): RecordMeta => (ref.record ? metaOf(ref.record) : decodeMeta(ref.meta!));

export class Snapshots {
  readonly #storage: Storage;
  readonly #unflushed: () => Unwritten;
  readonly #past: PastOverlays;
  #counts: Count[] = [];

  constructor(storage: Storage, unflushed: () => Unwritten, budget?: MemoryBudget) {
    this.#storage = storage;
    this.#unflushed = unflushed;
    this.#past = new PastOverlays(budget);
  }

  /**
   * One step: passes matching records to `take` in key order. Returns undefined when `take` refuses one, otherwise the
   * key at which the next step starts: `range.end`, `range.from` or the successor of a key.
   */
  select(
    revision: Revision,
    range: Range,
    filter: Filter & { withTags?: boolean },
    take: (ref: RecordRef) => boolean,
  ): string | undefined {
    const overlay = this.#overlay(revision, range);
    if (overlay === undefined) return range.from;
    const filters = filter.selector !== undefined || filter.term !== undefined;
    const withMeta = filters || filter.withTags === true;
    const read = candidatesOf(this.#storage, range, filter, withMeta);
    let { from } = range;
    for (let work = 0; work < STEP_ROWS && from !== overlay.end; work += BATCH_ROWS) {
      const batch = overlaid(read, overlay, from);
      for (const found of batch.refs) {
        const isComplete = (found.record ?? (withMeta ? found.meta : found.size)) !== undefined;
        const ref = isComplete ? found : { ...found, ...this.#storage.describe(found.revision, withMeta) };
        if ((!filters || passes(metaOfRef(ref), filter)) && !take(ref)) return undefined;
        if (!isComplete) work += 1 + (withMeta ? sizeOfRef(ref) / BYTES_PER_ROW : 0);
        if (work >= STEP_ROWS) return successor(ref.key);
      }
      from = batch.end;
    }
    return from;
  }

  /** The records of refs whose revision has not been compacted since they were selected. */
  load(refs: readonly RecordRef[]): Uint8Array[] {
    const loaded = this.#storage.records(refs.filter(({ record }) => record === undefined));
    let next = 0;
    return refs.map(({ record }) => record ?? loaded[next++]!);
  }

  /** Counts the keys of a range, yielding between steps. After a list's first page it counts only the keys passed since. */
  *count(revision: Revision, range: Range): Generator<void, number> {
    let known: Count | undefined;
    for (const each of this.#counts) {
      if (each.revision !== revision || each.end !== range.end || isBefore(range.from, each.from)) continue;
      if (known === undefined || isBefore(known.from, each.from)) known = each;
    }
    const count =
      known === undefined
        ? yield* this.#countUpTo(revision, range, range.end)
        : known.count - (yield* this.#countUpTo(revision, known, range.from));
    this.#counts = [...this.#counts.slice(1 - KEPT_COUNTS), { ...range, revision, count }];
    return count;
  }

  /** The changes of `after < revision <= through`, without their records. */
  changes(after: Revision, through: Revision, range = EVERYTHING): KeyChange[] {
    const { stored, versions } = this.#unflushed();
    const written = after < stored ? this.#storage.changes(after, Math.min(through, stored), range) : [];
    return [...written, ...between(versions, after, through, range)];
  }

  dropBelow(compacted: Revision): void {
    this.#past.dropBelow(compacted);
  }

  *#countUpTo(revision: Revision, range: Range, to: string): Generator<void, number> {
    let total = 0;
    for (let { from } = range; ; yield) {
      const overlay = this.#overlay(revision, { from, end: range.end });
      if (overlay === undefined) continue;
      const { count, end } = this.#storage.count(
        { from, end: isBefore(to, overlay.end) ? to : overlay.end },
        COUNT_ROWS,
      );
      total += count;
      for (const each of within(overlay, { from, end })) total += Number(each.revision > 0) - Number(each.isStored);
      if (end === to) return total;
      from = end;
    }
  }

  #overlay(revision: Revision, range: Range): Overlay | undefined {
    const unwritten = this.#unflushed();
    if (revision >= unwritten.stored) return unwrittenOverlay(unwritten, revision, range);
    return this.#past.advance(this.#storage, unwritten.stored, revision, range);
  }
}

/** The next batch of candidates with the overlay applied. */
function overlaid(read: ReturnType<typeof candidatesOf>, overlay: Overlay, from: string): ReturnType<typeof read> {
  const last = overlay.differences[positionOf(overlay.differences, from) + BATCH_ROWS - 1];
  const { refs, end } = read({ from, end: last === undefined ? overlay.end : successor(last.key) });
  const differences = within(overlay, { from, end });
  if (differences.length === 0) return { refs, end };
  const changed = new Set(differences.map(({ key }) => key));
  const unchanged = refs.filter(({ key }) => !changed.has(key));
  return { refs: [...unchanged, ...differences.filter(({ revision }) => revision > 0)].sort(byKey), end };
}

function within({ differences }: Overlay, { from, end }: Range): Difference[] {
  return differences.slice(positionOf(differences, from), positionOf(differences, end));
}
