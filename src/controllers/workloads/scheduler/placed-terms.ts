/** The affinity terms of placed pods, and where those pods are. */
import { size } from '../../../machinery/api/fields.ts';
import { increase } from '../../../util/counts.ts';
import { spend } from '../../../util/work-meter.ts';
import { HEAP, type PodCounts } from './counts.ts';
import { type Clue, cluesOf, LabelIndex } from './label-index.ts';
import type { AffinityTerm, Labels, Node } from './summaries.ts';

export interface PlacedTerm {
  term: AffinityTerm;
  counts: PodCounts;
}

/** Where the terms are that name no label's value, or too many. */
const ANY: Clue = ['', ['']];
const MAX_VALUES = 16;

const clueOf = ({ selector }: AffinityTerm): Clue =>
  cluesOf(selector).find(([key, values]) => key !== '' && values.length <= MAX_VALUES) ?? ANY;

export const selectsNamespaces = ({ namespaceSelector }: AffinityTerm): boolean => size(namespaceSelector) > 0;

export class PlacedTerms {
  readonly #terms = new Map<string, PlacedTerm>();
  readonly #index = new LabelIndex<PlacedTerm>();
  /** Of the counts of all terms. */
  #entries = 0;
  #selectingNamespaces = 0;

  get bytes(): number {
    return this.#index.bytes + (2 * HEAP.mapEntry + HEAP.collection) * this.#terms.size + HEAP.mapEntry * this.#entries;
  }

  get needsNamespaceLabels(): boolean {
    return this.#selectingNamespaces > 0;
  }

  account(term: AffinityTerm, node: Node, sign: number): void {
    const placed = this.#terms.get(term.key) ?? { term, counts: new Map() };
    const before = placed.counts.size;
    increase(placed.counts, node, sign);
    this.#entries += placed.counts.size - before;
    if (before > 0 && placed.counts.size > 0) return;
    if (selectsNamespaces(term)) this.#selectingNamespaces += sign;
    const [key, values] = clueOf(term);
    if (before === 0) {
      this.#terms.set(term.key, placed);
      for (const value of values) this.#index.add(key, value, placed);
    } else {
      this.#terms.delete(term.key);
      for (const value of values) this.#index.delete(key, value, placed);
    }
  }

  /** Includes every term that selects these labels, once. */
  candidatesFor(labels: Labels): PlacedTerm[] {
    if (this.#terms.size === 0) return [];
    spend(10 * size(labels));
    const named = Object.entries(labels).flatMap(([key, value]) => [...this.#index.get(key, value)]);
    return [...this.#index.get(ANY[0], ''), ...named];
  }
}
