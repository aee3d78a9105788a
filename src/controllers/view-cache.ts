/** The views of one cluster, as a cache within the isolate's memory budget. */
import type { Revision, StoredRecord } from '../protocol/keyspace.ts';
import { BudgetedCache } from '../util/budgeted-cache.ts';
import type { MemoryBudget } from '../util/memory-budget.ts';

const MAX_BYTES = 16 << 20;
/** Estimated heap sizes. */
const BYTES = { snapshot: 512, entry: 128, object: 32, member: 12, string: 16 } as const;

/** A record that passes the view's filter. */
export interface Entry<T> {
  key: string;
  revision: Revision;
  summary: T | undefined;
  bytes: number;
}

/** Never changed, so a reader can keep one while others refresh or evict the view. */
export interface Snapshot<T> {
  /** Every change up to this revision is included. */
  revision: Revision;
  /** In key order. */
  entries: readonly Entry<T>[];
  summaries: ReadonlyMap<string, T>;
  bytes: number;
}

/** Freezes a value and returns its size. Member names count too, because those of labels are the user's. */
function freeze(value: unknown): number {
  if (typeof value === 'string') return BYTES.string + value.length;
  if (typeof value !== 'object' || value === null) return 0;
  let bytes: number = BYTES.object;
  if (Array.isArray(value) || value instanceof Map || value instanceof Set)
    for (const member of value) bytes += BYTES.member + freeze(member);
  else for (const [name, member] of Object.entries(value)) bytes += BYTES.member + name.length + freeze(member);
  Object.freeze(value);
  return bytes;
}

export function entryOf<T>({ key, modRevision }: StoredRecord, summary: T | undefined): Entry<T> {
  // Parsed strings may be slices of the whole text, which a copy does not keep alive.
  const copy = typeof summary === 'boolean' || summary === undefined ? summary : structuredClone(summary);
  return { key, revision: modRevision, summary: copy, bytes: BYTES.entry + key.length + freeze(copy) };
}

/** Takes over `entries`. */
export function snapshotOf<T>(revision: Revision, entries: Entry<T>[]): Snapshot<T> {
  const summaries = new Map<string, T>();
  let bytes: number = BYTES.snapshot;
  for (const entry of entries.sort((a, b) => (a.key < b.key ? -1 : 1))) {
    if (entry.summary !== undefined) summaries.set(entry.key, entry.summary);
    bytes += entry.bytes;
  }
  return { revision, entries, summaries, bytes };
}

interface Cached {
  version: string;
  snapshot: Snapshot<unknown>;
}

export class ViewCache {
  readonly #views: BudgetedCache<string, Cached>;

  constructor(budget?: MemoryBudget) {
    const sizeOf = ({ version, snapshot }: Cached, id: string): number => id.length + version.length + snapshot.bytes;
    this.#views = new BudgetedCache(MAX_BYTES, sizeOf, budget);
  }

  get(id: string, version: string): Snapshot<unknown> | undefined {
    const cached = this.#views.get(id);
    return cached?.version === version ? cached.snapshot : undefined;
  }

  /** Keeps the snapshot, unless there is a newer one. */
  offer(id: string, version: string, snapshot: Snapshot<unknown>): void {
    if (snapshot.revision >= (this.get(id, version)?.revision ?? 0)) this.#views.set(id, { version, snapshot });
  }
}
