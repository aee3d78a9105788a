import { seededRandom } from '../../support/seeded-random.ts';

/** Seeded choices. */
export class Dice {
  readonly #random: () => number;

  constructor(seed: number) {
    this.#random = seededRandom(seed);
  }

  chance = (probability: number): boolean => this.#random() < probability;
  below = (count: number): number => Math.floor(this.#random() * count);
  oneOf = <T>(items: readonly T[]): T => items[this.below(items.length)]!;
  some = <T>(least: number, most: number, make: (i: number) => T): T[] =>
    Array.from({ length: least + this.below(most - least + 1) }, (_, i) => make(i));
  between = (least: number, most: number): number => least + this.below(most - least + 1);
}
