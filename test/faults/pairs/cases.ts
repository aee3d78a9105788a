/** Enumerates the cases. The name of a case and the seed decide all that happens in it. */
import { crc32 } from 'node:zlib';
import { seededRandom } from '../../support/seeded-random.ts';
import type { Fault } from './checks.ts';
import type { Code } from './code.ts';
import { SHAPES, type Shape } from './fixtures.ts';
import { OPERATIONS, type OperationName } from './operations.ts';
import { type Outcome, type Plan, play } from './play.ts';

export interface Case {
  first: OperationName;
  /** What interrupts it. */
  second: OperationName | 'upgrade';
  shape: Shape;
  /** The first operation's storage calls are divided into equal ranges. The interruption comes in this one. */
  point: number;
  isStale: boolean;
}

/** The number of ranges. */
const POINTS = { pair: 3, upgrade: 6 };
const NAMES = Object.keys(OPERATIONS) as OperationName[];

const pointsOf = (second: Case['second']): number => (second === 'upgrade' ? POINTS.upgrade : POINTS.pair);
const randomFor = (seed: number, name: string): (() => number) => seededRandom(crc32(`${seed} ${name}`));
const pick = <T>(random: () => number, items: T[]): T => items[Math.floor(random() * items.length)]!;

export const nameOf = ({ first, second, shape, point, isStale }: Case): string =>
  [first, second, shape, point, ...(isStale ? ['stale'] : [])].join('/');

function* interruptions(first: OperationName, second: Case['second']): Generator<Case> {
  for (const shape of Object.keys(SHAPES) as Shape[])
    for (let point = 1; point <= pointsOf(second); point++)
      for (const isStale of second === 'upgrade' ? [false] : [false, true])
        yield { first, second, shape, point, isStale };
}

/** In a seeded order, in rounds: each round has one case of every pair. So any start of the list is a fair sample. */
export function casesOf(kind: 'pairs' | 'upgrades', seed: number): Case[] {
  const random = randomFor(seed, kind);
  const shuffled = <T>(items: T[]): T[] =>
    items
      .map((item) => ({ item, rank: random() }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ item }) => item);
  const seconds: Case['second'][] = kind === 'pairs' ? NAMES : ['upgrade'];
  const pairs = NAMES.flatMap((first) => seconds.map((second) => shuffled([...interruptions(first, second)])));
  return pairs[0]!.flatMap((_, round) => shuffled(pairs.map((cases) => cases[round]!)));
}

/** Places the interruptions of cases, for which it plays each operation alone and counts its storage calls. */
export class Planner {
  readonly #code: Code;
  readonly #seed: number;
  readonly #upgrade: Code | undefined;
  readonly #alone = new Map<string, Outcome>();

  /** Cases begin on `code`. `upgrade` is what takes over from it. */
  constructor(code: Code, seed: number, upgrade?: Code) {
    this.#code = code;
    this.#seed = seed;
    this.#upgrade = upgrade;
  }

  /** The faults of the operations that were played alone. */
  get faults(): [name: string, faults: Fault[]][] {
    return [...this.#alone].map(([name, { faults }]) => [name, faults]);
  }

  async planOf(each: Case): Promise<Plan> {
    const { first, second, shape, point, isStale } = each;
    const random = randomFor(this.#seed, nameOf(each));
    const plan = { ...this.#planAlone(first, shape), seed: Math.floor(random() * 2 ** 31) };
    const { calls, runCalls } = await this.#playAlone(first, shape);
    const atCall = 1 + Math.floor(((point - 1 + random()) * calls) / pointsOf(second));
    if (second === 'upgrade') return { ...plan, upgrade: { atCall, code: this.#upgrade! } };
    const pair = { ...plan, second: { operation: second, atCall, pauseMs: pick(random, [0, 500, 10_000]) } };
    if (!isStale) return pair;
    // A short operation stalls as often as a long one.
    const later = (await this.#playAlone(second, shape)).runCalls;
    const [from, count] = runCalls === 0 || (later > 0 && random() < 0.4) ? [runCalls, later] : [0, runCalls];
    const forCalls = random() < 0.6 ? Infinity : 1 + Math.floor(random() * (runCalls + later));
    return { ...pair, stale: { atCall: from + 1 + Math.floor(random() * count), forCalls } };
  }

  #planAlone(first: OperationName, shape: Shape): Plan {
    const msPerPage = pick(randomFor(this.#seed, shape), [400, 700, 1_100]);
    return { seed: this.#seed, first, shape, msPerPage };
  }

  async #playAlone(operation: OperationName, shape: Shape): Promise<Outcome> {
    const name = `${operation}/alone/${shape}`;
    if (!this.#alone.has(name)) this.#alone.set(name, await play(this.#code, this.#planAlone(operation, shape)));
    return this.#alone.get(name)!;
  }
}

export const describeFault = ({ check, cluster, message }: Fault): string =>
  `${check}${cluster === undefined ? '' : ` of ${cluster}`}: ${message}`;
