import type { ControllerClient } from '../../runtime/client.ts';
import { fingerprint } from '../uptime.ts';

const NOTE = 'scheduler/searches';
/** Upstream's `podMaxBackoffSeconds`. */
const RETRY_MS = 10_000;
const MAX_STORED = 5_000;

interface Note {
  /** The version of the slices, classes and claims that the first of them saw. */
  version: string;
  stoppedAt: number;
  keys: string[];
}

/** Remembers the searches for devices that reached their limit. They are repeated only after a change, and not at once. */
export class StoppedSearches {
  /** When they are repeated, if something has changed. */
  readonly nextRetry: number = Infinity;
  readonly #note: Note | undefined;
  readonly #known: Set<string>;
  /** Those that this run has needed. */
  readonly #needed = new Set<string>();
  readonly #versionOf: () => string;

  private constructor(note: Note | undefined, versionOf: () => string, now: number) {
    const retryAt = note === undefined || note.version === versionOf() ? Infinity : note.stoppedAt + RETRY_MS;
    if (retryAt > now) [this.#note, this.nextRetry] = [note, retryAt];
    [this.#known, this.#versionOf] = [new Set(this.#note?.keys), versionOf];
  }

  static async load(cluster: ControllerClient, versionOf: () => string): Promise<StoppedSearches> {
    return new StoppedSearches(await cluster.notes.get<Note>(NOTE), versionOf, cluster.now);
  }

  /** Without `searches`, no pod needs a device. */
  static async save(cluster: ControllerClient, searches: StoppedSearches | undefined): Promise<void> {
    if (searches === undefined || searches.#needed.size === 0) return cluster.notes.set(NOTE, undefined);
    const { version = searches.#versionOf(), stoppedAt = cluster.now } = searches.#note ?? {};
    await cluster.notes.set(NOTE, {
      version,
      stoppedAt,
      keys: [...searches.#needed].slice(0, MAX_STORED),
    } satisfies Note);
  }

  /** `demand` identifies what is searched for. */
  has(demand: string, node: string): boolean {
    if (this.#known.size === 0) return false;
    const key = fingerprint(demand, node);
    if (this.#known.has(key)) this.#needed.add(key);
    return this.#known.has(key);
  }

  add(demand: string, node: string): void {
    for (const keys of [this.#known, this.#needed]) keys.add(fingerprint(demand, node));
  }
}
