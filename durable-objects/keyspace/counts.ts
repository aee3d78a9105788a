/** Counts the keys below prefixes. Earlier counts are updated from history, so that repeated counting reads few rows. */
import type { Revision } from '../../src/protocol/storage/keyspace.ts';
import { STEP_ROWS } from './snapshots.ts';
import type { StateMachine } from './state.ts';
import { rangeOf } from './storage.ts';

export interface KeyCounts {
  revision: Revision;
  /** By prefix; each ends in `/`. */
  counts: Map<string, number>;
}

/** The counts at `revision`. Yields between steps; the caller must stop if `revision` is compacted meanwhile. */
export function* countKeys(
  state: StateMachine,
  revision: Revision,
  prefixes: readonly string[],
  earlier?: KeyCounts,
): Generator<void, KeyCounts> {
  const known = earlier && (yield* updated(state, earlier, revision));
  const counts = new Map<string, number>();
  let work = 0;
  for (const prefix of prefixes) {
    const kept = known?.get(prefix);
    const count = kept ?? (yield* state.snapshots.count(revision, rangeOf(prefix)));
    counts.set(prefix, count);
    if (kept === undefined) work += 1 + count;
    if (work < STEP_ROWS) continue;
    work = 0;
    yield;
  }
  return { revision, counts };
}

/** Undefined if the history is gone, or is longer than counting again would be. */
function* updated(
  state: StateMachine,
  earlier: KeyCounts,
  revision: Revision,
): Generator<void, Map<string, number> | undefined> {
  const counts = new Map(earlier.counts);
  let rows = counts.size;
  for (const count of counts.values()) rows += count;
  if (revision < earlier.revision || revision - earlier.revision > rows) return undefined;
  for (let after = earlier.revision; after < revision; after += STEP_ROWS) {
    if (after > earlier.revision) yield;
    if (after < state.scalars.compacted) return undefined;
    for (const { key, previous, deleted } of state.snapshots.changes(after, Math.min(after + STEP_ROWS, revision)))
      if (deleted || previous === 0) add(counts, key, deleted ? -1 : 1);
  }
  return counts;
}

function add(counts: Map<string, number>, key: string, amount: number): void {
  for (let slash = key.indexOf('/'); slash >= 0; slash = key.indexOf('/', slash + 1)) {
    const prefix = key.slice(0, slash + 1);
    const count = counts.get(prefix);
    if (count !== undefined) counts.set(prefix, count + amount);
  }
}
