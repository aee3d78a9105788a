/** A request that took longer is recorded with what it spent its time on (upstream's threshold). */
const NOTABLE_MS = 500;
const PREFIX = 'apiserver.latency.k8s.io/';

/** Stages of a request that wait for something, by upstream's names; `etcd` is the keyspace. */
export type Layer =
  | 'authentication'
  | 'impersonation'
  | 'apf-queue-wait'
  | 'authorization'
  | 'etcd'
  | 'mutating-webhook'
  | 'validating-webhook';
/** What happens at the same time, or again, counts by the longest. */
const LONGEST: ReadonlySet<Layer> = new Set<Layer>(['authorization', 'apf-queue-wait', 'validating-webhook']);

/** What one request has waited for, in ms. */
export class Latency {
  readonly #layers = new Map<Layer, number>();

  took(layer: Layer, ms: number): void {
    const before = this.#layers.get(layer) ?? 0;
    this.#layers.set(layer, LONGEST.has(layer) ? Math.max(before, ms) : before + ms);
  }

  /** Annotations of a request that took so long altogether; none of a fast one. */
  annotations(total: number): Record<string, string> {
    if (total <= NOTABLE_MS) return {};
    const all = [...this.#layers, ['total', total] as const].filter(([, ms]) => ms > 0);
    return Object.fromEntries(all.map(([layer, ms]) => [PREFIX + layer, goDuration(ms)]));
  }
}

/** Milliseconds, an integer above 0, as Go writes durations: `512ms`, `1.5s`, `1m0s`. */
export function goDuration(ms: number): string {
  if (ms < 1000) return `${ms}ms`;
  const [hours, minutes, seconds] = [Math.floor(ms / 3_600_000), Math.floor(ms / 60_000) % 60, (ms % 60_000) / 1000];
  if (hours > 0) return `${hours}h${minutes}m${seconds}s`;
  return minutes > 0 ? `${minutes}m${seconds}s` : `${seconds}s`;
}
