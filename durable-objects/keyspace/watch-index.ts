/** Finds the watches that a change may concern without visiting the others. */
import type { RecordMeta, Requirement, Selector } from '../../src/protocol/storage/keyspace.ts';
import { metaOf } from '../../src/protocol/storage/records.ts';

/** The term of selectors without an equality. Every record has it. */
const ANY = '';
const labelTerm = (key: string, value: string): string => `l${key}=${value}`;
const fieldTerm = (key: string, value: string): string => `f${key}=${value}`;

/** Entries by key prefix, then by one equality requirement of their selector. */
export class WatchIndex<T> {
  readonly #prefixes = new Map<string, Map<string, Set<T>>>();

  /** Returns the terms to pass to {@link delete}. Of several equalities it takes the one that fewest entries use. */
  add(entry: T, prefix: string, selector: Selector | undefined): string[] {
    const buckets = this.#prefixes.get(prefix) ?? new Map<string, Set<T>>();
    this.#prefixes.set(prefix, buckets);
    const load = (terms: string[]) => terms.reduce((sum, term) => sum + (buckets.get(term)?.size ?? 0), 0);
    const terms = (selector && equalitiesOf(selector).sort((a, b) => load(a) - load(b))[0]) ?? [ANY];
    for (const term of terms) buckets.set(term, (buckets.get(term) ?? new Set<T>()).add(entry));
    return terms;
  }

  delete(entry: T, prefix: string, terms: readonly string[]): void {
    const buckets = this.#prefixes.get(prefix);
    if (buckets === undefined) return;
    for (const term of terms) {
      const bucket = buckets.get(term);
      if (bucket?.delete(entry) && bucket.size === 0) buckets.delete(term);
    }
    if (buckets.size === 0) this.#prefixes.delete(prefix);
  }

  /** A superset of the entries that cover `key` and select any of the stored `records`. */
  candidates(key: string, records: readonly Uint8Array[]): Set<T> {
    const found = new Set<T>();
    for (const prefix of prefixesOf(key)) {
      const buckets = this.#prefixes.get(prefix);
      if (buckets === undefined) continue;
      const terms = buckets.size === 1 && buckets.has(ANY) ? [] : records.map(metaOf).flatMap(selectableTerms);
      for (const term of [ANY, ...terms]) for (const entry of buckets.get(term) ?? []) found.add(entry);
    }
    return found;
  }
}

/** For each equality requirement, the terms of which a matching record has one. */
export function equalitiesOf({ labels, fields }: Selector): string[][] {
  const termsOf = (requirement: Requirement, term: typeof labelTerm) =>
    requirement.op === 'in' ? requirement.values.map((value) => term(requirement.key, value)) : [];
  // An absent field equals the empty string but has no term.
  const present = fields.filter((field) => field.op === 'in' && !field.values.includes(''));
  return [
    ...present.map((field) => termsOf(field, fieldTerm)),
    ...labels.map((label) => termsOf(label, labelTerm)),
  ].filter((terms) => terms.length > 0);
}

export function selectableTerms({ labels, fields }: RecordMeta): string[] {
  return [
    ...Object.entries(labels).map(([key, value]) => labelTerm(key, value)),
    ...Object.entries(fields).map(([key, value]) => fieldTerm(key, value)),
  ];
}

export function* prefixesOf(key: string): Iterable<string> {
  for (let end = key.indexOf('/'); end >= 0; end = key.indexOf('/', end + 1)) yield key.slice(0, end + 1);
  yield key;
}
