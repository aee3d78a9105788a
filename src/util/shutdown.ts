/** The steps of a graceful shutdown inside the isolate. Only `gunwale start` announces one; Cloudflare gives no notice. */
import { sleep } from './delay.ts';
import { settledElsewhere } from './settled-elsewhere.ts';

/** With a grace period, watches end at least this fast, as in kube-apiserver. */
const MIN_WATCHES_PER_SECOND = 200;
const STEPS_PER_SECOND = 20;

type Unregister = () => void;

export type ShutdownMessage = { type: 'unready' } | { type: 'endWatches'; graceMs: number } | { type: 'flush' };

export class Shutdown {
  /** While false, nothing is registered. */
  enabled = false;
  /** `/readyz` fails from now on. */
  started = false;
  #watchesEnded = false;
  readonly #watches = new Set<() => void>();
  readonly #flushes = new Set<() => Promise<void>>();

  /** `end` runs in the request that registered it. */
  onEndWatches(end: () => void): Unregister | undefined {
    if (!this.enabled) return undefined;
    const { promise, resolve } = settledElsewhere();
    void promise.then(end);
    if (this.#watchesEnded) resolve();
    else this.#watches.add(resolve);
    return () => void this.#watches.delete(resolve);
  }

  /** `flush` runs in another request, after the last response. */
  onFlush(flush: () => Promise<void>): Unregister {
    if (this.enabled) this.#flushes.add(flush);
    return () => void this.#flushes.delete(flush);
  }

  async handle(message: ShutdownMessage): Promise<void> {
    if (message.type === 'unready') this.started = true;
    else await (message.type === 'flush' ? this.flush() : this.endWatches(message.graceMs));
  }

  /** Spreads the ends over the grace period, so that clients do not all reconnect at once. */
  async endWatches(graceMs: number): Promise<void> {
    const perSecond = Math.max((1000 * this.#watches.size) / graceMs, MIN_WATCHES_PER_SECOND);
    const perStep = graceMs > 0 ? Math.ceil(perSecond / STEPS_PER_SECOND) : Infinity;
    this.#watchesEnded = true;
    let count = 0;
    for (const end of this.#watches) {
      end();
      if (++count % perStep === 0) await sleep(1000 / STEPS_PER_SECOND);
    }
  }

  async flush(): Promise<void> {
    await Promise.all(Array.from(this.#flushes, (flush) => flush()));
  }
}

export const shutdown = new Shutdown();
