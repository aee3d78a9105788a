import type { Core } from './core.ts';

/** The pause between two steps, in which requests are served. */
const PAUSE_MS = 20;

/** Indexes existing records on the replica's timer, after an upgrade or a repair. Lists scan the keys until then. */
export class IndexBuilder {
  readonly #core: Core;
  #dueAt: number;

  constructor(core: Core) {
    this.#core = core;
    this.#dueAt = core.now() + PAUSE_MS;
  }

  /** Undefined once the index is complete, so that the replica can hibernate. */
  get deadline(): number | undefined {
    return this.#core.state().isIndexed ? undefined : this.#dueAt;
  }

  tick(now: number): void {
    if (now < (this.deadline ?? Number.POSITIVE_INFINITY)) return;
    this.#core.state().buildIndex();
    this.#dueAt = this.#core.now() + PAUSE_MS;
  }
}
