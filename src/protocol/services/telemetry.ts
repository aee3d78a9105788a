/** Messages between Worker isolates and a cluster's Telemetry object, as JSON over `fetch`. */

import type { Bindings } from '../bindings.ts';
import { type Location, tenantObject } from '../groups/placement.ts';
import { repeatIfRetryable } from '../platform-errors.ts';
import { within } from '../within.ts';
import type { Activity, Interval } from './activity.ts';
import { type LoopsInstance, loopsName } from './loops-object.ts';
import type { UsageReport } from './usage.ts';

/** Two attempts must fit into the last third of `waitUntil`. */
const TIMEOUT_MS = 4_000;
/** Label sets per metric; further ones are not recorded. */
export const MAX_SERIES = 2_000;
export const AUDIT_ERRORS = 'apiserver_audit_error_total';

/** One series. Counters and gauges have one value; histograms have sum, count and buckets. */
export type Sample = [metric: string, labels: string, values: number[]];

export interface MetricsReport {
  isolate: string;
  /** A repeated report has the same sequence number and counts once. */
  sequence: number;
  /** Growth of the counters since the previous report. */
  increments: Sample[];
  gauges: Sample[];
  /** Requests since the previous report. */
  activity?: Interval[];
  usage?: UsageReport | undefined;
}

export interface MetricsTotals {
  /** When counting began, in ms since 1970. */
  startedAt: number;
  samples: Sample[];
}

export interface TelemetryClient {
  report(report: MetricsReport): Promise<void>;
  /** Adds the report and returns the totals of all isolates. */
  scrape(report: MetricsReport): Promise<MetricsTotals>;
  /** The recent requests of all isolates. Writes nothing. */
  activity(): Promise<Activity>;
  /** Stores events for delivery to the audit webhook. */
  enqueueAudit(events: readonly string[]): Promise<void>;
  /** Deletes the object's storage. */
  purge(): Promise<void>;
}

/** `base + factor × other`, series by series. */
export function addSamples(base: readonly Sample[], other: readonly Sample[], factor = 1): Sample[] {
  const sums = new Map(base.map((sample) => [`${sample[0]} ${sample[1]}`, sample]));
  for (const [metric, labels, values] of other) {
    const key = `${metric} ${labels}`;
    const before = sums.get(key)?.[2];
    sums.set(key, [metric, labels, values.map((value, i) => (before?.[i] ?? 0) + factor * value)]);
  }
  return [...sums.values()];
}

export interface TelemetryAddress {
  /** The generation of the controllers, or the location of a spare object that only queues audit events. */
  instance: LoopsInstance;
  /** Where a new object is created. */
  location?: Location | undefined;
  onFailure?(): void;
}

/** Undefined without the `TELEMETRY` binding, which a server with one isolate does not need. */
export function telemetryClient(
  env: Bindings,
  tenant: string,
  address: () => TelemetryAddress = () => ({ instance: 0 }),
  namespace: DurableObjectNamespace | undefined = env.TELEMETRY,
): TelemetryClient | undefined {
  if (namespace === undefined) return undefined;
  const attempt = async (operation: string, body: string): Promise<string> => {
    const { instance, location } = address();
    const stub = tenantObject(env, namespace, tenant, loopsName(`${tenant}/telemetry`, instance), location);
    const response = await stub.fetch(`http://telemetry/v1/${operation}`, { method: 'POST', body });
    const text = await response.text();
    if (!response.ok) throw new Error(`the Telemetry object responded with ${response.status}: ${text}`);
    return text;
  };
  const post = (operation: string, message: unknown): Promise<string> =>
    repeatIfRetryable(() => within(TIMEOUT_MS, attempt(operation, JSON.stringify(message)))).catch((error: unknown) => {
      address().onFailure?.();
      throw error;
    });
  return {
    report: async (report) => void (await post('report', report)),
    scrape: async (report) => JSON.parse(await post('scrape', report)) as MetricsTotals,
    activity: async () => JSON.parse(await post('activity', null)) as Activity,
    enqueueAudit: async (events) => void (await post('audit', events)),
    purge: async () => void (await post('purge', null)),
  };
}
