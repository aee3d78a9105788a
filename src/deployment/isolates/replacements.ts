import { LRUCache } from 'lru-cache';

/** Each id is billed once a day, so a cluster cycles through this many. */
const MAX_IDS = 4;
const FAILURES = 2;
const MAX_CLUSTERS = 2_000;

/** A Dynamic Worker can keep failing until it is loaded under another id. This numbers each cluster's ids. */
export class Replacements {
  readonly #clusters = new LRUCache<string, { number: number; failures: number }>({ max: MAX_CLUSTERS });

  numberOf(uid: string): number {
    return this.#clusters.get(uid)?.number ?? 0;
  }

  /** Notes the end of a call to the isolate with this number. */
  record(uid: string, number: number, hasFailed: boolean): void {
    const known = this.#clusters.get(uid);
    if (number !== (known?.number ?? 0) || !(hasFailed || known?.failures)) return;
    const failures = hasFailed ? (known?.failures ?? 0) + 1 : 0;
    this.#clusters.set(
      uid,
      failures < FAILURES ? { number, failures } : { number: (number + 1) % MAX_IDS, failures: 0 },
    );
  }
}
