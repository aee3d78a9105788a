/** Finds the watches that a change may concern without visiting the others. */
import type { RecordMeta, Requirement, Selector } from '../../src/protocol/storage/keyspace.ts';
import { metaOf } from '../../src/protocol/storage/records.ts';
import { type Few, membersOf, sizeOf, withMember, withoutMember } from './few.ts';

const labelTerm = (key: string, value: string): string => `l${key}=${value}`;
const fieldTerm = (key: string, value: string): string => `f${key}=${value}`;

type Buckets<T extends object> = Map<string, Few<T>>;

function addTo<T extends object>(buckets: Buckets<T>, key: string, entry: T): void {
  buckets.set(key, withMember(buckets.get(key), entry));
}

function deleteFrom<T extends object>(buckets: Buckets<T>, key: string, entry: T): void {
  const rest = withoutMember(buckets.get(key), entry);
  if (rest === undefined) buckets.delete(key);
  else buckets.set(key, rest);
}

/** Entries by key prefix, then by one equality requirement of their selector. */
export class WatchIndex<T extends object> {
  readonly #withEquality = new Map<string, Buckets<T>>();
  readonly #others: Buckets<T> = new Map();

  /** Of several equalities it takes the one that fewest entries use, and returns its position for {@link delete}. */
  add(entry: T, prefix: string, selector: Selector | undefined): number {
    const equalities = selector === undefined ? [] : equalitiesOf(selector);
    if (equalities.length === 0) {
      addTo(this.#others, prefix, entry);
      return -1;
    }
    const buckets: Buckets<T> = this.#withEquality.get(prefix) ?? new Map();
    this.#withEquality.set(prefix, buckets);
    const loads = equalities.map((terms) => terms.reduce((sum, term) => sum + sizeOf(buckets.get(term)), 0));
    const chosen = loads.reduce((best, load, at) => (load < loads[best]! ? at : best), 0);
    for (const term of equalities[chosen]!) addTo(buckets, term, entry);
    return chosen;
  }

  delete(entry: T, prefix: string, selector: Selector | undefined, equality: number): void {
    const terms = selector && equalitiesOf(selector)[equality];
    if (terms === undefined) {
      deleteFrom(this.#others, prefix, entry);
      return;
    }
    const buckets = this.#withEquality.get(prefix)!;
    for (const term of terms) deleteFrom(buckets, term, entry);
    if (buckets.size === 0) this.#withEquality.delete(prefix);
  }

  /** A superset of the entries that cover `key` and select any of the stored `records`. */
  candidates(key: string, records: readonly Uint8Array[]): Set<T> {
    const found = new Set<T>();
    for (const prefix of prefixesOf(key)) {
      for (const entry of membersOf(this.#others.get(prefix))) found.add(entry);
      const buckets = this.#withEquality.get(prefix);
      if (buckets === undefined) continue;
      for (const term of records.map(metaOf).flatMap(selectableTerms))
        for (const entry of membersOf(buckets.get(term))) found.add(entry);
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
