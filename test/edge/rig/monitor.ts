import { clearTimeout, setTimeout } from 'node:timers';
import type { Usage } from './model.ts';
import type { Rig } from './rig.ts';

export interface Report extends Usage {
  /** The largest sample of each isolate. */
  peakMemoryBytes: Record<string, number>;
}

const INTERVAL_MS = 5000;

/** Samples a rig's usage and memory in the background. */
export class Monitor {
  readonly #rig: Rig;
  readonly #peaks: Record<string, number> = {};
  readonly #timer: NodeJS.Timeout;

  constructor(rig: Rig, onReport?: (report: Report) => void) {
    this.#rig = rig;
    this.#timer = setTimeout(() => {
      this.#sample()
        .then(onReport)
        .catch((error: Error) => console.error(`Sampling the rig failed: ${error.message}`))
        .finally(() => this.#timer.refresh());
    }, INTERVAL_MS);
  }

  /** Resolves with the final counts. */
  async stop(): Promise<Report> {
    clearTimeout(this.#timer);
    return { ...(await this.#rig.usage()), peakMemoryBytes: this.#peaks };
  }

  async #sample(): Promise<Report> {
    for (const [name, bytes] of Object.entries(await this.#rig.memory()))
      this.#peaks[name] = Math.max(bytes, this.#peaks[name] ?? 0);
    return { ...(await this.#rig.usage()), peakMemoryBytes: this.#peaks };
  }
}
