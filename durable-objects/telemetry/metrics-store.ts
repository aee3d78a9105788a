import { type Activity, type Interval, mergeIntervals } from '../../src/protocol/services/activity.ts';
import { MAX_METRICS_BYTES, SeriesLimit, seriesBytes } from '../../src/protocol/services/series-limit.ts';
import {
  addSamples,
  type MetricsReport,
  type MetricsTotals,
  type Sample,
} from '../../src/protocol/services/telemetry.ts';
import type { Documents } from './documents.ts';
import { type MeterState, type MeterStore, withReport } from './meter.ts';

/** The platform does not announce the end of an isolate, so its gauges expire. */
const GAUGE_TTL_MS = 300_000;
const MAX_ISOLATES = 2_000;
const MAX_ISOLATES_AFTER_PURGE = 100;

interface State {
  startedAt: number;
  counters: Sample[];
  activity?: Interval[];
  usage?: MeterState | undefined;
  /** The last report of each isolate, oldest first. */
  isolates: { isolate: string; sequence: number; at: number; gauges: Sample[] }[];
}

/** The sum of all isolates' metrics and usage. One document, so that a report usually writes one billed row. */
export class MetricsStore implements MeterStore {
  readonly #documents: Pick<Documents, 'get' | 'put'>;

  constructor(documents: Pick<Documents, 'get' | 'put'>) {
    this.#documents = documents;
  }

  /** Returns when the next reading of usage is due. */
  report(
    { isolate, sequence, increments, gauges, activity = [], usage }: MetricsReport,
    now: number,
  ): number | undefined {
    const state = this.#load(now);
    if (state.isolates.some((last) => last.isolate === isolate && last.sequence >= sequence)) return state.usage?.dueAt;
    const others = state.isolates.filter((last) => last.isolate !== isolate);
    state.isolates = [...others, { isolate, sequence, at: now, gauges }].slice(-MAX_ISOLATES);
    state.activity = mergeIntervals([...(state.activity ?? []), ...activity], now);
    if (usage !== undefined) state.usage = withReport(state.usage, usage, now);
    dropOldestGauges(state);
    this.#save(state, increments);
    return state.usage?.dueAt;
  }

  usage(): MeterState | undefined {
    return this.#documents.get<State>('metrics')?.usage;
  }

  setUsage(usage: MeterState): void {
    this.#documents.put('metrics', { ...this.#documents.get<State>('metrics'), usage });
  }

  /** A document with only what is needed to count late reports once. */
  usageOnly(now: number): State | undefined {
    const { startedAt, usage, isolates } = this.#load(now);
    const latest = isolates.slice(-MAX_ISOLATES_AFTER_PURGE).map((last) => ({ ...last, gauges: [] }));
    return usage && { startedAt, counters: [], isolates: latest, usage };
  }

  increment(sample: Sample, now: number): void {
    this.#save(this.#load(now), [sample]);
  }

  totals(now: number): MetricsTotals {
    const { startedAt, counters, isolates } = this.#load(now);
    return {
      startedAt,
      samples: addSamples(
        counters,
        isolates.flatMap(({ gauges }) => gauges),
      ),
    };
  }

  activity(now: number): Activity {
    const { startedAt, activity = [] } = this.#load(now);
    return { since: startedAt, intervals: mergeIntervals(activity, now) };
  }

  #load(now: number): State {
    const state = this.#documents.get<State>('metrics') ?? { startedAt: now, counters: [], isolates: [] };
    for (const last of state.isolates) if (now - last.at > GAUGE_TTL_MS) last.gauges = [];
    return state;
  }

  #save(state: State, increments: Sample[]): void {
    const limit = new SeriesLimit();
    const counters = addSamples(state.counters, increments).filter(([metric, labels, { length }]) =>
      limit.admit(metric, labels, length),
    );
    this.#documents.put('metrics', { ...state, counters });
  }
}

function dropOldestGauges({ isolates }: State): void {
  let bytes = 0;
  for (const last of isolates.toReversed()) {
    for (const [metric, labels] of last.gauges) bytes += seriesBytes(metric, labels, 1);
    if (bytes > MAX_METRICS_BYTES) last.gauges = [];
  }
}
