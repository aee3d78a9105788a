import { MAX_SERIES } from './telemetry.ts';

/** Of all series of a cluster, in a Worker isolate and in the Telemetry object. */
export const MAX_METRICS_BYTES = 3 << 20;
/** One metric with long labels must leave room for the others. */
const MAX_METRIC_BYTES = 1 << 20;
const SERIES_OVERHEAD = 64;

export function seriesBytes(metric: string, labels: string, values: number): number {
  return SERIES_OVERHEAD + metric.length + 2 * labels.length + 8 * values;
}

/** Bounds series in number and size. Label values such as user names come from clients. */
export class SeriesLimit {
  readonly #metrics = new Map<string, { series: number; bytes: number }>();
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  /** Counts a new series, unless it does not fit. One that was rejected is never admitted later. */
  admit(metric: string, labels: string, values: number): boolean {
    const { series, bytes } = this.#metrics.get(metric) ?? { series: 0, bytes: 0 };
    const size = seriesBytes(metric, labels, values);
    if (series >= MAX_SERIES || bytes + size > MAX_METRIC_BYTES || this.#bytes + size > MAX_METRICS_BYTES) return false;
    this.#metrics.set(metric, { series: series + 1, bytes: bytes + size });
    this.#bytes += size;
    return true;
  }
}
