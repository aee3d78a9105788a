/** A small Prometheus registry: counters, gauges and histograms, rendered in text format 0.0.4. */

import type { SeriesLimit } from '../protocol/series-limit.ts';
import { addSamples, type Sample } from '../protocol/telemetry.ts';

/** How isolates' values combine: counters are summed over all isolates ever, gauges over live ones, limits not at all. */
export type Kind = 'counter' | 'gauge' | 'limit';

export interface Family {
  readonly name: string;
  readonly kind: Kind;
  /** Shared by the families that accumulate; absent in one that is built for a single response. */
  limit?: SeriesLimit;
  /** This isolate's values. */
  samples(): Sample[];
  render(out: string[], samples: readonly Sample[]): void;
}

const escapeValue = (value: string) => value.replace(/[\\"\n]/g, (c) => (c === '\n' ? '\\n' : `\\${c}`));

function number(value: number): string {
  if (value === Number.POSITIVE_INFINITY) return '+Inf';
  return Number.isInteger(value) && Math.abs(value) < 1e21
    ? String(value)
    : String(value).replace(/e\+?(-?)(\d)$/, 'e$10$2');
}

/** One number per set of label values. */
export class Series implements Family {
  limit?: SeriesLimit;
  readonly #head: string;
  readonly name: string;
  readonly kind: Kind;
  readonly #labels: readonly string[];
  readonly #values = new Map<string, number>();
  readonly #isConstant: boolean;

  /** `isConstant`: shown also while it has no values, as kube-apiserver's always has some. */
  constructor(kind: Kind, name: string, help: string, labels: readonly string[], isConstant = false) {
    this.#head = `# HELP ${name} ${help}\n# TYPE ${name} ${kind === 'limit' ? 'gauge' : kind}`;
    this.kind = kind;
    this.name = name;
    this.#labels = labels;
    this.#isConstant = isConstant;
    if (labels.length === 0 && kind === 'counter') this.#values.set('', 0);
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

  render(out: string[], samples: readonly Sample[]): void {
    if (samples.length === 0 && !this.#isConstant) return;
    out.push(this.#head);
    for (const [, key, [value = 0]] of samples)
      out.push(`${this.name}${braces(labelText(this.#labels, key))} ${number(value)}`);
  }
}

interface Buckets {
  counts: number[];
  sum: number;
  count: number;
}

/** Observations per set of label values, counted in buckets. */
export class Histogram implements Family {
  limit?: SeriesLimit;
  readonly #head: string;
  readonly name: string;
  readonly kind = 'counter';
  readonly #labels: readonly string[];
  readonly #bounds: readonly number[];
  readonly #values = new Map<string, Buckets>();

  constructor(name: string, help: string, labels: readonly string[], bounds: readonly number[]) {
    this.#head = `# HELP ${name} ${help}\n# TYPE ${name} histogram`;
    this.name = name;
    this.#labels = labels;
    this.#bounds = bounds;
  }

  observe(values: readonly string[], value: number): void {
    this.#count(this.#bucketsOf(keyOf(values)), value);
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

  #count(buckets: Buckets, value: number): void {
    let at = 0;
    while (at < this.#bounds.length && value > this.#bounds[at]!) at++;
    if (at < this.#bounds.length) buckets.counts[at]!++;
    buckets.sum += value;
    buckets.count++;
  }

  samples(): Sample[] {
    return [...this.#values].map(([key, { sum, count, counts }]) => [this.name, key, [sum, count, ...counts]]);
  }

  render(out: string[], samples: readonly Sample[]): void {
    if (samples.length === 0) return;
    out.push(this.#head);
    for (const [, key, [sum = 0, count, ...counts]] of samples) {
      const labels = labelText(this.#labels, key);
      const prefix = labels === '' ? '' : `${labels},`;
      let below = 0;
      counts.forEach((n, i) => {
        below += n;
        out.push(`${this.name}_bucket{${prefix}le="${number(this.#bounds[i]!)}"} ${below}`);
      });
      out.push(`${this.name}_bucket{${prefix}le="+Inf"} ${count}`);
      out.push(`${this.name}_sum${braces(labels)} ${number(sum)}`);
      out.push(`${this.name}_count${braces(labels)} ${count}`);
    }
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
export class Summary implements Family {
  limit?: SeriesLimit;
  readonly #head: string;
  readonly name: string;
  readonly kind = 'counter';
  readonly #labels: readonly string[];
  readonly #quantiles: readonly number[];
  readonly #values = new Map<string, Recent>();

  constructor(name: string, help: string, labels: readonly string[], quantiles: readonly number[]) {
    this.#head = `# HELP ${name} ${help}\n# TYPE ${name} summary`;
    this.name = name;
    this.#labels = labels;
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
  render(out: string[], samples: readonly Sample[]): void {
    if (samples.length === 0) return;
    out.push(this.#head);
    for (const [, key, [sum = 0, count]] of samples) {
      const labels = labelText(this.#labels, key);
      const prefix = labels === '' ? '' : `${labels},`;
      const sorted = this.#values.get(key)?.values.toSorted((a, b) => a - b) ?? [];
      for (const quantile of this.#quantiles) {
        const value = sorted[Math.ceil(quantile * sorted.length) - 1] ?? Number.NaN;
        out.push(`${this.name}{${prefix}quantile="${number(quantile)}"} ${number(value)}`);
      }
      out.push(`${this.name}_sum${braces(labels)} ${number(sum)}`);
      out.push(`${this.name}_count${braces(labels)} ${count}`);
    }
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

/** Families as one text, in the order given. `totals` replace this isolate's values. */
export function renderFamilies(families: readonly Family[], totals?: readonly Sample[]): string {
  const out: string[] = [];
  const byName = Map.groupBy(totals ?? [], ([name]) => name);
  for (const family of families) {
    const own = family.samples();
    const summed = totals !== undefined && family.kind !== 'limit';
    family.render(out, summed ? addSamples(byName.get(family.name) ?? [], own, 0) : own);
  }
  return `${out.join('\n')}\n`;
}
