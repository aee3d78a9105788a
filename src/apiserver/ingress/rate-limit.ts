/** A cluster's limit of visitors' requests, of which a busy Ingress leaves a part to the others. */
import { TokenBucket } from '../../util/token-bucket.ts';

/** A page asks for its scripts and images all at once. */
const BURST_SECONDS = 2;
/** Of the rate and the burst: what one Ingress may take from the reserve. The reserve holds two such bursts. */
const SHARE = 0.1;
const MAX_TRACKED = 1_000;

export class RateLimit {
  readonly #perSecond: number;
  readonly #ownBurst: number;
  readonly #shared: TokenBucket;
  readonly #own = new Map<string, TokenBucket>();

  constructor(perSecond: number) {
    const burst = Math.ceil(perSecond * BURST_SECONDS);
    this.#perSecond = perSecond;
    this.#ownBurst = Math.ceil(burst * SHARE);
    this.#shared = new TokenBucket(burst + this.#ownBurst, 1_000 / perSecond);
  }

  take(ingress: string, now: number): boolean {
    if (this.#shared.take(now, 2 * this.#ownBurst)) return true;
    if (this.#own.size >= MAX_TRACKED) this.#own.clear();
    const own = this.#own.get(ingress) ?? new TokenBucket(this.#ownBurst, 1_000 / (this.#perSecond * SHARE));
    this.#own.set(ingress, own);
    return own.take(now) && this.#shared.take(now);
  }
}
