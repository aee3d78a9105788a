import { logPlatformError } from '../../protocol/platform-errors.ts';
import type { Activity } from '../../protocol/services/activity.ts';
import { REPORT_SECONDS } from '../../protocol/services/object-usage.ts';
import {
  addSamples,
  type MetricsReport,
  type MetricsTotals,
  type Sample,
  type TelemetryClient,
} from '../../protocol/services/telemetry.ts';
import type { ShardMap } from '../../protocol/services/usage.ts';
import { shutdown } from '../../util/shutdown.ts';
import type { Metrics } from './metrics.ts';

/** Must end well within the 30 s of `waitUntil`. */
const REPORT_MS = REPORT_SECONDS * 1000;
const RARE_REPORT_MS = 300_000;
/** Less than half the time for which the Telemetry object keeps an isolate's gauges. */
const HEARTBEAT_MS = 120_000;

export interface ReporterRuntime {
  now(): number;
  sleep(ms: number): Promise<void>;
  keep(work: Promise<void>): void;
}

type Client = Pick<TelemetryClient, 'report' | 'scrape' | 'activity'>;
type Source = Pick<Metrics, 'samples' | 'usage'> & { activity: Pick<Metrics['activity'], 'take'> };

const nonZero = (samples: Sample[]): Sample[] => samples.filter(([, , values]) => values.some((value) => value !== 0));

/** Sends an isolate's metrics to the Telemetry object, where those of all isolates are summed. */
export class MetricsReporter {
  readonly #metrics: Source;
  readonly #map: (() => ShardMap) | undefined;
  readonly #client: Client;
  readonly #runtime: ReporterRuntime;
  readonly #isolate = crypto.randomUUID();
  #sequence = 0;
  #reported: Sample[] = [];
  /** Sent again unchanged until it is acknowledged. */
  #pending: MetricsReport | undefined;
  /** Time of the next report or the last. A time, not a flag: the request that holds the timer can be cancelled. */
  #dueAt: number;

  /** Usage is reported only with `map`. */
  constructor(metrics: Source, client: Client, runtime: ReporterRuntime, map?: () => ShardMap) {
    this.#map = map;
    this.#metrics = metrics;
    this.#client = client;
    this.#runtime = runtime;
    this.#dueAt = runtime.now();
  }

  /** Schedules a report. Reports are billed: without `soon`, only if there has been none for minutes. */
  changed(soon = true): void {
    this.#scheduleAfter(soon ? 0 : RARE_REPORT_MS);
  }

  /** Keeps this isolate's gauges from expiring during a long-running request, until the result is called. */
  heartbeat(): () => void {
    const timer = setInterval(() => this.#scheduleAfter(HEARTBEAT_MS / 2), HEARTBEAT_MS);
    return () => clearInterval(timer);
  }

  /** Undefined if the Telemetry object cannot be reached. The counts then go with a later report. */
  totals(): Promise<MetricsTotals | undefined> {
    return this.#flush(this.#client.scrape).catch((error: unknown) => void logPlatformError('metrics scrape', error));
  }

  /** Undefined if the Telemetry object cannot be reached. */
  activity(): Promise<Activity | undefined> {
    return this.#client.activity().catch((error: unknown) => void logPlatformError('reading recent requests', error));
  }

  /** Reports now if a counter has grown. After a failure the counts go with the next report. */
  async reportGrowth(): Promise<void> {
    if (this.#pending === undefined && this.#growth(this.#metrics.samples('counter')).length === 0) return;
    await this.#flush(this.#client.report).catch((error: unknown) => logPlatformError('metrics report', error));
  }

  #growth(counters: Sample[]): Sample[] {
    return nonZero(addSamples(counters, this.#reported, -1));
  }

  #scheduleAfter(quietMs: number): void {
    const { now, sleep, keep } = this.#runtime;
    if (now() < this.#dueAt + quietMs) return;
    this.#dueAt = now() + REPORT_MS;
    const send = (): Promise<void> =>
      this.#flush(this.#client.report).catch((error: unknown) => logPlatformError('metrics report', error));
    const unregister = shutdown.onFlush(send);
    keep(sleep(REPORT_MS).then(send).finally(unregister));
  }

  async #flush<T>(send: (report: MetricsReport) => Promise<T>): Promise<T> {
    if (this.#pending !== undefined) await this.#send(this.#client.report);
    return this.#send(send);
  }

  async #send<T>(send: (report: MetricsReport) => Promise<T>): Promise<T> {
    this.#pending ??= this.#nextReport();
    const report = this.#pending;
    const result = await send(report);
    if (this.#pending === report) this.#pending = undefined;
    return result;
  }

  #nextReport(): MetricsReport {
    const counters = this.#metrics.samples('counter');
    const increments = this.#growth(counters);
    this.#reported = counters;
    const [gauges, activity] = [this.#metrics.samples('gauge'), this.#metrics.activity.take()];
    const served = this.#metrics.usage.take();
    const usage = served && this.#map && { ...served, ...this.#map() };
    return { isolate: this.#isolate, sequence: ++this.#sequence, increments, gauges, activity, usage };
  }
}
