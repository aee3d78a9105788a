import type { Congestion } from '../../src/controllers/runtime/congestion.ts';

const PARALLEL = 32;
/** As in client-go, further events are dropped. */
const MAX_QUEUED = 1_000;

/** Writes events in the background, so that a slow or failing one costs its controller nothing. */
export class EventSink {
  readonly #queued: { name: string; write: () => Promise<void> }[] = [];
  readonly #writing = new Set<string>();
  readonly #congestion: Congestion;
  readonly #onIdle: () => void;

  constructor(congestion: Congestion, onIdle: () => void) {
    this.#congestion = congestion;
    this.#onIdle = onIdle;
  }

  get isIdle(): boolean {
    return this.#writing.size === 0;
  }

  /** `write` must not reject. Writes of one name keep their order. */
  add(name: string, write: () => Promise<void>): void {
    if (this.#queued.length < MAX_QUEUED) this.#queued.push({ name, write });
    this.#fill();
  }

  #fill(): void {
    while (this.#writing.size < Math.min(PARALLEL, this.#congestion.limit)) {
      const index = this.#queued.findIndex(({ name }) => !this.#writing.has(name));
      if (index < 0) return;
      const { name, write } = this.#queued.splice(index, 1)[0]!;
      this.#writing.add(name);
      void write().then(() => {
        this.#writing.delete(name);
        this.#fill();
        if (this.isIdle) this.#onIdle();
      });
    }
  }
}
