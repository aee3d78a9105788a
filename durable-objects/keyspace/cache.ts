import type { CacheAccount, MemoryBudget } from '../../src/util/memory-budget.ts';
import type { Version } from './storage.ts';

/** Memory that a record takes besides its bytes, roughly. */
export const RECORD_OVERHEAD = 400;

/** Live records in memory, in two generations: what was not used while a generation filled up is forgotten. */
export class RecordCache {
  readonly #bytes: number;
  #young = new Map<string, Version>();
  #old = new Map<string, Version>();
  #youngBytes = 0;
  #oldBytes = 0;
  readonly #account: CacheAccount | undefined;

  /** At most about `bytes` are kept. */
  constructor(bytes: number, budget?: MemoryBudget) {
    this.#account = budget?.cache(() => this.#evict());
    this.#bytes = bytes;
  }

  get(key: string): Version | undefined {
    const young = this.#young.get(key);
    if (young !== undefined) return young;
    const old = this.#old.get(key);
    if (old !== undefined) this.set(old);
    return old;
  }

  set(version: Version): void {
    this.#young.set(version.key, version);
    this.#youngBytes += version.record.length + RECORD_OVERHEAD;
    if (this.#youngBytes > this.#bytes / 2) this.#rotate();
    this.#account?.update(this.#youngBytes + this.#oldBytes);
  }

  #evict(): number {
    if (this.#oldBytes === 0) this.#rotate();
    this.#rotate();
    return this.#oldBytes;
  }

  #rotate(): void {
    this.#old = this.#young;
    this.#oldBytes = this.#youngBytes;
    this.#young = new Map();
    this.#youngBytes = 0;
  }

  delete(key: string): void {
    this.#young.delete(key);
    this.#old.delete(key);
  }
}
