import type { CacheAccount, MemoryBudget } from '../../../src/util/memory-budget.ts';
import type { Entry } from '../../raft/types.ts';

const MAX_BYTES = 1 << 20;
const ENTRY_OVERHEAD = 200;

/** The newest log entries, for followers that lag a little. It must have no gaps, because lookups are by offset. */
export class LogCache {
  readonly #account: CacheAccount | undefined;
  readonly #entries: Entry[] = [];
  #bytes = 0;

  constructor(memory?: MemoryBudget) {
    this.#account = memory?.cache(() => this.#shrinkTo(this.#bytes / 2));
  }

  /** Entries of `lo <= index < hi`; undefined unless all are cached. */
  slice(lo: number, hi: number): Entry[] | undefined {
    const first = this.#entries[0]?.index;
    return first === undefined || lo < first ? undefined : this.#entries.slice(lo - first, hi - first);
  }

  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      this.#entries.push(entry);
      this.#bytes += entry.data.length + ENTRY_OVERHEAD;
    }
    if (this.#bytes > MAX_BYTES) this.#shrinkTo(MAX_BYTES / 2);
    this.#account?.update(this.#bytes);
  }

  clear(): void {
    this.#shrinkTo(0);
    this.#account?.update(0);
  }

  #shrinkTo(bytes: number): number {
    let count = 0;
    while (this.#bytes > bytes) this.#bytes -= this.#entries[count++]!.data.length + ENTRY_OVERHEAD;
    this.#entries.splice(0, count);
    return this.#bytes;
  }
}
