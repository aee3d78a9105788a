/** A small Prometheus registry: counters, gauges and histograms, rendered in text format 0.0.4. */

import type { SeriesLimit } from '../../protocol/services/series-limit.ts';
import { addSamples, type Sample } from '../../protocol/services/telemetry.ts';
import { floatText } from '../../util/go-numbers.ts';

/** How isolates' values combine: counters are summed over all isolates ever, gauges over live ones, limits not at all. */
export type Kind = 'counter' | 'gauge' | 'limit';

export interface Family {
  readonly name: string;
  readonly kind: Kind;
  /** The HELP and TYPE lines. */
  readonly head: string;
  readonly isConstant?: boolean;
  /** Shared by the families that accumulate; absent in one that is built for a single response. */
  limit?: SeriesLimit;
  /** This isolate's values. */
  samples(): Sample[];
  lines(sample: Sample): string[];
}

const escapeValue = (value: string) => value.replace(/[\\"\n]/g, (c) => (c === '\n' ? '\\n' : `\\${c}`));

function number(value: number): string {
  if (value === Number.POSITIVE_INFINITY) return '+Inf';
  return Number.isInteger(value) && Math.abs(value) < 1e21
    ? String(value)
    : String(value).replace(/e\+?(-?)(\d)$/, 'e$10$2');
}

/** What all families have: a name, its HELP and TYPE lines, and the names of the labels. */
abstract class Metric {
  limit?: SeriesLimit;
  readonly head: string;
  readonly name: string;
  protected readonly labels: readonly string[];

  constructor(type: string, name: string, help: string, labels: readonly string[]) {
    this.head = `# HELP ${name} ${help}\n# TYPE ${name} ${type}`;
    this.name = name;
    this.labels = labels;
  }
}

/** One number per set of label values. */
export class Series extends Metric implements Family {
  readonly kind: Kind;
  readonly #values = new Map<string, number>();
  readonly isConstant: boolean;

  /** `isConstant`: shown also while it has no values, as kube-apiserver's always has some. */
  constructor(kind: Kind, name: string, help: string, labels: readonly string[], isConstant = false) {
    super(kind === 'limit' ? 'gauge' : kind, name, help, labels);
    this.kind = kind;
    this.isConstant = isConstant;
  }

  /** Adds to the number under these label values, given in the order of the labels. */
  add(values: readonly string[], amount = 1): void {
    this.#add(keyOf(values), amount);
  }

  /** {@link add} for one set of label values, whose key is made only once. */
  cell(values: readonly string[]): (amount?: number) => void {
    const key = keyOf(values);
    return (amount = 1) => this.#add(key, amount);
  }

  #add(key: string, amount: number): void {
    const value = this.#values.get(key);
    if (value !== undefined || admits(this, key, 1)) this.#values.set(key, (value ?? 0) + amount);
  }

  set(values: readonly string[], value: number): void {
    const key = keyOf(values);
    if (this.#values.has(key) || admits(this, key, 1)) this.#values.set(key, value);
  }

  get(values: readonly string[]): number {
    return this.#values.get(keyOf(values)) ?? 0;
  }

  samples(): Sample[] {
    return [...this.#values].map(([key, value]) => [this.name, key, [value]]);
  }

  lines([, key, [value = 0]]: Sample): string[] {
    return [`${this.name}${braces(labelText(this.labels, key))} ${number(value)}`];
  }
}

/** A gauge that is 1 once something has happened in any isolate. Stored as a counter, so that it outlives the isolate. */
export class Indicator extends Series {
  override readonly kind = 'counter';

  constructor(name: string, help: string, labels: readonly string[]) {
    super('gauge', name, help, labels, true);
  }

  override lines([name, key]: Sample): string[] {
    return super.lines([name, key, [1]]);
  }
}

interface Buckets {
  counts: number[];
  sum: number;
  count: number;
}

/** Observations per set of label values, counted in buckets. */
export class Histogram extends Metric implements Family {
  readonly kind = 'counter';
  readonly #bounds: readonly number[];
  readonly #values = new Map<string, Buckets>();

  constructor(name: string, help: string, labels: readonly string[], bounds: readonly number[]) {
    super('histogram', name, help, labels);
    this.#bounds = bounds;
  }

  observe(values: readonly string[], value: number, times = 1): void {
    this.#count(this.#bucketsOf(keyOf(values)), value, times);
  }

  /** Creates a series without observations. */
  initialize(values: readonly string[]): void {
    this.#bucketsOf(keyOf(values));
  }

  /** {@link observe} for one set of label values, which are looked up only once. */
  cell(values: readonly string[]): (value: number) => void {
    let buckets: Buckets | undefined;
    return (value) => {
      buckets ??= this.#bucketsOf(keyOf(values));
      this.#count(buckets, value);
    };
  }

  #bucketsOf(key: string): Buckets {
    const known = this.#values.get(key);
    if (known !== undefined) return known;
    const made = { counts: this.#bounds.map(() => 0), sum: 0, count: 0 };
    if (admits(this, key, made.counts.length + 2)) this.#values.set(key, made);
    return made;
  }

  #count(buckets: Buckets, value: number, times = 1): void {
    let at = 0;
    while (at < this.#bounds.length && value > this.#bounds[at]!) at++;
    if (at < this.#bounds.length) buckets.counts[at]! += times;
    buckets.sum += value * times;
    buckets.count += times;
  }

  samples(): Sample[] {
    return [...this.#values].map(([key, { sum, count, counts }]) => [this.name, key, [sum, count, ...counts]]);
  }

  lines([, key, [sum = 0, count, ...counts]]: Sample): string[] {
    const out: string[] = [];
    const labels = labelText(this.labels, key);
    const prefix = labels === '' ? '' : `${labels},`;
    let below = 0;
    counts.forEach((n, i) => {
      below += n;
      out.push(`${this.name}_bucket{${prefix}le="${floatText(this.#bounds[i]!)}"} ${below}`);
    });
    out.push(`${this.name}_bucket{${prefix}le="+Inf"} ${count}`);
    out.push(`${this.name}_sum${braces(labels)} ${number(sum)}`);
    out.push(`${this.name}_count${braces(labels)} ${count}`);
    return out;
  }
}

/** Observations that a summary's quantiles are taken from: the last ones. */
const REMEMBERED = 500;

interface Recent {
  values: number[];
  sum: number;
  count: number;
}

/** Observations per set of label values, with quantiles of the latest. */
export class Summary extends Metric implements Family {
  readonly kind = 'counter';
  readonly #quantiles: readonly number[];
  readonly #values = new Map<string, Recent>();

  constructor(name: string, help: string, labels: readonly string[], quantiles: readonly number[]) {
    super('summary', name, help, labels);
    this.#quantiles = quantiles;
  }

  observe(values: readonly string[], value: number): void {
    const key = keyOf(values);
    let recent = this.#values.get(key);
    if (recent === undefined) {
      if (!admits(this, key, REMEMBERED)) return;
      recent = { values: [], sum: 0, count: 0 };
      this.#values.set(key, recent);
    }
    recent.values[recent.count % REMEMBERED] = value;
    recent.sum += value;
    recent.count++;
  }

  samples(): Sample[] {
    return [...this.#values].map(([key, { sum, count }]) => [this.name, key, [sum, count]]);
  }

  /** Quantiles cannot be summed: they are this isolate's. */
  lines([, key, [sum = 0, count]]: Sample): string[] {
    const out: string[] = [];
    const labels = labelText(this.labels, key);
    const prefix = labels === '' ? '' : `${labels},`;
    const sorted = this.#values.get(key)?.values.toSorted((a, b) => a - b) ?? [];
    for (const quantile of this.#quantiles) {
      const value = sorted[Math.ceil(quantile * sorted.length) - 1] ?? Number.NaN;
      out.push(`${this.name}{${prefix}quantile="${number(quantile)}"} ${number(value)}`);
    }
    out.push(`${this.name}_sum${braces(labels)} ${number(sum)}`);
    out.push(`${this.name}_count${braces(labels)} ${count}`);
    return out;
  }
}

const admits = ({ limit, name }: Family, key: string, values: number): boolean =>
  limit?.admit(name, key, values) ?? true;

const braces = (labels: string) => (labels === '' ? '' : `{${labels}}`);

/** Under what a family keeps a set of label values: they are written out when somebody reads them, not when they count. */
const keyOf = (values: readonly string[]) => (values.length === 1 ? values[0]! : values.join('\0'));

function labelText(names: readonly string[], key: string): string {
  const values = key.split('\0');
  return names.map((name, i) => `${name}="${escapeValue(values[i] ?? '')}"`).join(',');
}

export type Snapshot = { family: Family; samples: Sample[] }[];

/** The current values. `totals` replace this isolate's. */
export function snapshotOf(families: readonly Family[], totals?: readonly Sample[]): Snapshot {
  const byName = Map.groupBy(totals ?? [], ([name]) => name);
  return families.map((family) => {
    const own = family.samples();
    const summed = totals !== undefined && family.kind !== 'limit';
    return { family, samples: summed ? addSamples(byName.get(family.name) ?? [], own, 0) : own };
  });
}

/** The text format, series by series. */
export function* textOf(snapshot: Snapshot): Generator<string> {
  for (const { family, samples } of snapshot) {
    if (samples.length > 0 || family.isConstant) yield `${family.head}\n`;
    for (const sample of samples) yield `${family.lines(sample).join('\n')}\n`;
  }
}
