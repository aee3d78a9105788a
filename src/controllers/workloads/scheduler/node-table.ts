/** Caches values for every node, so that pods that ask the same of the nodes compute them only for those that changed. */
import type { JsonValue } from '../../../machinery/api/object.ts';
import { stringifyJson } from '../../../machinery/codec/json/json.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { HEAP } from './counts.ts';
import type { Node } from './summaries.ts';

/** Room for about this many columns, and their keys. */
const MAX_COLUMNS = 32;
const MAX_KEY_BYTES = 32 << 10;
const CELL_BYTES = 8;

/** A column's name, and everything besides the node that its values depend on. */
type Inputs = readonly [name: string, ...rest: unknown[]];

interface Column {
  values: unknown[];
  /** The time of the last change of pods that it includes. */
  asOf: number;
}

/** Valid while the nodes themselves stay the same. Cells hold small integers, booleans or shared constants. */
export class NodeTable {
  /** A node's `index` is its position here, and in each column. */
  readonly nodes: readonly Node[];
  /** The least recently used first. */
  readonly #columns = new Map<string, Column>();
  #columnBytes = 0;
  #clock = 0;
  readonly #changedAt: Float64Array;

  constructor(nodes: Iterable<Node>) {
    this.nodes = [...nodes];
    for (const [index, node] of this.nodes.entries()) node.index = index;
    this.#changedAt = new Float64Array(this.nodes.length);
  }

  get bytes(): number {
    return this.#columnBytes + 2 * CELL_BYTES * this.nodes.length;
  }

  podsChanged(node: Node): void {
    this.#changedAt[node.index] = ++this.#clock;
  }

  /** For values that do not depend on a node's pods. `compute` takes `steps`, besides what it spends. */
  fixed<T>(inputs: Inputs, steps: number, compute: (node: Node) => T): Sliced<readonly T[]> {
    return this.#column(inputs, steps, compute, false);
  }

  /** As {@link fixed}, for values that depend on a node's own pods. Valid until those change. */
  current<T>(inputs: Inputs, steps: number, compute: (node: Node) => T): Sliced<readonly T[]> {
    return this.#column(inputs, steps, compute, true);
  }

  *#column<T>(inputs: Inputs, steps: number, compute: (node: Node) => T, followsPods: boolean): Sliced<readonly T[]> {
    const key = stringifyJson(inputs.map((one) => one ?? null) as JsonValue);
    yield 50 + key.length;
    const known = this.#columns.get(key);
    const column = known ?? { values: new Array(this.nodes.length), asOf: -1 };
    if (known === undefined || followsPods) {
      for (const node of this.#changedSince(column.asOf)) {
        yield steps;
        column.values[node.index] = compute(node);
      }
      column.asOf = this.#clock;
    }
    this.#keep(key, column);
    return column.values as T[];
  }

  #changedSince(time: number): Node[] {
    return this.nodes.filter((_, index) => this.#changedAt[index]! > time);
  }

  #keep(key: string, column: Column): void {
    const cells = CELL_BYTES * this.nodes.length;
    const bytesOf = ({ length }: string): number => HEAP.collection + length + cells;
    if (!this.#columns.delete(key)) this.#columnBytes += bytesOf(key);
    this.#columns.set(key, column);
    for (const oldest of this.#columns.keys()) {
      if (this.#columnBytes <= MAX_COLUMNS * cells + MAX_KEY_BYTES) return;
      this.#columns.delete(oldest);
      this.#columnBytes -= bytesOf(oldest);
    }
  }
}
