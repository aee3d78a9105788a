import type { Revision } from '../../src/protocol/storage/keyspace.ts';
import { lowerBound } from '../../src/util/lower-bound.ts';
import type { LiveKey } from './storage.ts';

/** Changes that are remembered at least, once there were as many. */
const REMEMBERED = 4_000;

/** Which records of policy changed lately, so that who knows an older policy reads these alone. */
export class PolicyLog {
  /** All that changed after this revision is here. */
  #complete: Revision;
  /** In the order of their revisions. */
  readonly #changes: LiveKey[] = [];

  /** `revision`: the last change of policy before this log began. */
  constructor(revision: Revision) {
    this.#complete = revision;
  }

  push(change: LiveKey): void {
    this.#changes.push(change);
    if (this.#changes.length < 2 * REMEMBERED) return;
    const forgotten = this.#changes.splice(0, this.#changes.length - REMEMBERED);
    this.#complete = forgotten.at(-1)!.revision;
  }

  /** The changes after a revision; undefined when some may be forgotten. */
  after(revision: Revision): readonly LiveKey[] | undefined {
    if (revision < this.#complete) return undefined;
    // A policy from before this group's first one is that of lost storage, whose records were never deleted here.
    if (this.#complete === 0 && revision > 0 && revision < (this.#changes[0]?.revision ?? 0)) return undefined;
    return this.#changes.slice(lowerBound(this.#changes, (change) => change.revision <= revision));
  }
}
