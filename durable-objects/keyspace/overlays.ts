/** How the state at one revision differs from the stored live keys. */

import { byKey, inRange, positionOf, successor } from '../../src/protocol/storage/key-order.ts';
import type { Revision } from '../../src/protocol/storage/keyspace.ts';
import type { MemoryBudget, Reservation } from '../../src/util/memory-budget.ts';
import type { Range, RecordRef, Storage } from './storage.ts';
import type { Unwritten } from './unwritten.ts';

/** A key with its version at the overlay's revision, which is 0 if the key was absent. */
export interface Difference extends RecordRef {
  /** Whether the key is among the stored live keys. */
  isStored: boolean;
}

/** All differences in a range, in key order. */
export interface Overlay extends Range {
  differences: Difference[];
}

/** The overlay of a revision that is at or ahead of the store. */
export function unwrittenOverlay({ versions, obsolete, stored }: Unwritten, at: Revision, range: Range): Overlay {
  const differences = new Map<string, Difference>();
  for (const key of obsolete.keys())
    if (inRange(key, range)) differences.set(key, { key, revision: 0, isStored: true });
  for (const { key, revision, previous, deleted, record } of versions) {
    if (revision > at) break;
    if (!inRange(key, range)) continue;
    const isStored = differences.get(key)?.isStored ?? (previous > 0 && previous <= stored);
    differences.set(key, { key, revision: deleted ? 0 : revision, record, isStored });
  }
  return { ...range, differences: [...differences.values()].sort(byKey) };
}

interface PastOverlay extends Overlay {
  revision: Revision;
  /** The end of the listed range, which `end` may fall short of. */
  listEnd: string;
  /** History is included up to this revision. */
  through: Revision;
  bytes: number;
}

const OVERLAY_BYTES = 6 << 20;
/** Overlays use what other work leaves of half the budget, but may always use the least share. */
const BUDGET_SHARE = { least: 1 / 48, withOthers: 1 / 2 };
/** Unused for this long, overlays give way to other work. */
const GRACE_MS = 5_000;
const MAX_OVERLAYS = 256;
/** An overlay of this size is dropped instead of halved. */
const MIN_DIFFERENCES = 8;
const REVISIONS_PER_STEP = 2_048;
/** Approximate heap size of an overlay or a difference, without its key. */
const OVERHEAD = 80;

/**
 * Overlays of revisions behind the store, kept between pages so that each page reads only new history. When memory is
 * short an overlay covers fewer keys, and history is read again once the list has passed them. They count as
 * work in flight: a cache could be evicted between any two steps, and the list would never finish.
 */
export class PastOverlays {
  readonly #budget: MemoryBudget | undefined;
  #memory: Reservation | undefined;
  /** Least recently used first. */
  readonly #overlays = new Set<PastOverlay>();

  constructor(budget?: MemoryBudget) {
    this.#budget = budget;
  }

  /** The overlay for the start of `range` on a store at revision `stored`. Undefined if it takes another call. */
  advance(storage: Storage, stored: Revision, revision: Revision, range: Range): Overlay | undefined {
    const overlay = this.#use(revision, range);
    if (overlay.through < stored) extend(overlay, storage, Math.min(stored, overlay.through + REVISIONS_PER_STEP));
    const result = overlay.through === stored ? { ...overlay } : undefined;
    const allowed = this.#allowedBytes();
    while (this.#bytes() > allowed) this.#shrink();
    this.#memory ??= this.#budget?.charge(0);
    this.#memory?.stalled(() => this.#overlays.clear(), GRACE_MS);
    this.#memory?.resize(this.#bytes());
    return result;
  }

  dropBelow(compacted: Revision): void {
    for (const overlay of this.#overlays) if (overlay.revision < compacted) this.#overlays.delete(overlay);
    this.#memory?.resize(this.#bytes());
  }

  #allowedBytes(): number {
    if (this.#budget === undefined) return OVERLAY_BYTES;
    const { limit, usage } = this.#budget;
    const free = limit * BUDGET_SHARE.withOthers - usage.reserved + (this.#memory?.bytes ?? 0);
    return Math.min(OVERLAY_BYTES, Math.max(free, limit * BUDGET_SHARE.least));
  }

  #use(revision: Revision, range: Range): PastOverlay {
    const ofList = [...this.#overlays].filter((each) => each.revision === revision && each.listEnd === range.end);
    const found = ofList.find((each) => inRange(range.from, each));
    const replaced = found ?? ofList.find((each) => each.end === range.from);
    if (replaced !== undefined) this.#overlays.delete(replaced);
    else if (this.#overlays.size >= MAX_OVERLAYS) this.#dropOldest();
    const overlay = found ?? { ...range, listEnd: range.end, revision, through: revision, differences: [], bytes: 0 };
    this.#overlays.add(overlay);
    return overlay;
  }

  #shrink(): void {
    const largest = [...this.#overlays].reduce((a, b) => (b.bytes > a.bytes ? b : a));
    const { differences } = largest;
    if (differences.length <= MIN_DIFFERENCES) this.#dropOldest();
    else {
      largest.differences = differences.slice(0, differences.length >> 1);
      largest.end = successor(largest.differences.at(-1)!.key);
      largest.bytes = sizeOf(largest.differences);
    }
  }

  #dropOldest(): void {
    this.#overlays.delete(this.#overlays.values().next().value!);
  }

  #bytes(): number {
    return [...this.#overlays].reduce((sum, { bytes }) => sum + bytes + OVERHEAD, 0);
  }
}

function extend(overlay: PastOverlay, storage: Storage, through: Revision): void {
  const { differences } = overlay;
  const added = new Map<string, Difference>();
  for (const { key, previous, deleted } of storage.changes(overlay.through, through, overlay)) {
    const known = added.get(key) ?? differences[positionOf(differences, key)];
    if (known?.key === key) known.isStored = !deleted;
    else added.set(key, { key, revision: previous, isStored: !deleted });
  }
  overlay.through = through;
  if (added.size === 0) return;
  overlay.differences = differences.concat([...added.values()]).sort(byKey);
  overlay.bytes += sizeOf([...added.values()]);
}

function sizeOf(differences: readonly Difference[]): number {
  return differences.reduce((sum, { key }) => sum + key.length + OVERHEAD, 0);
}
