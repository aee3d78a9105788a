/** Makes one node with many devices, and a pod whose first choices of them tend to be wrong. */
import type { Tree } from '../../e2e/api.ts';
import { Dice } from './dice.ts';
import { nodeOf, type Scenario } from './scenario.ts';

const SLICE_SIZE = 64;
const MAX_RESULTS = 32;

type Selector = [expression: string, test: (device: Tree) => boolean];

const is = (name: string, value: number): Selector => [
  `device.attributes['D'].${name} == ${value}`,
  ({ attributes }) => attributes[name].int === value,
];
const under = (name: string, value: number): Selector => [
  `device.attributes['D'].${name} < ${value}`,
  ({ attributes }) => attributes[name].int < value,
];

/** Each selector, with the same test written for the checker. `D` stands for the driver. */
export const HARD_SELECTORS: ReadonlyMap<string, Selector[1]> = new Map(
  ['index', 'model', 'numa', 'root', 'size'].flatMap((name) =>
    Array.from({ length: 129 }, (_, value) => [is(name, value), under(name, value)]).flat(),
  ),
);

export interface HardScenario extends Scenario {
  family: string;
  /** Upstream keeps the counters of a device that a constraint rejects, and then misses solutions. */
  leaksCounters: boolean;
}

interface Problem {
  devices: Tree[];
  sharedCounters?: Tree[];
  /** The `spec.devices` of each claim. */
  claims: Tree[];
}

const amounts = (values: Record<string, number>): Tree =>
  Object.fromEntries(Object.entries(values).map(([name, value]) => [name, { value: String(value) }]));

class Generator extends Dice {
  readonly name: string;
  readonly driver: string;
  #devices = 0;
  #requests = 0;

  constructor(seed: number) {
    super(seed);
    this.name = `hard-${seed}`;
    this.driver = `${this.name}.example.com`;
  }

  #device(values: Record<string, number>, more: Tree = {}): Tree {
    const index = this.#devices++;
    const all = Object.entries({ index, model: this.below(3), numa: this.below(2), root: this.below(12), ...values });
    const attributes = Object.fromEntries(all.map(([name, int]) => [name, { int }]));
    return { name: `dev-${index}`, attributes, capacity: { memory: { value: '16Gi' } }, ...more };
  }

  #ask(count: number, selector?: Selector, more: Tree = {}): Tree {
    const selectors = selector && [{ cel: { expression: selector[0].replace("'D'", `'${this.driver}'`) } }];
    return { deviceClassName: this.name, count, selectors, ...more };
  }

  #request(...asks: Tree[]): Tree {
    const name = `r${this.#requests++}`;
    if (asks.length === 1) return { name, exactly: asks[0] };
    return { name, firstAvailable: asks.map((ask, i) => ({ name: `s${i}`, ...ask })) };
  }

  #constraint(type: 'match' | 'distinct', attribute: string, requests: Tree[] = []): Tree {
    return { [`${type}Attribute`]: `${this.driver}/${attribute}`, requests: requests.map(({ name }) => name) };
  }

  #perhaps(): Selector | undefined {
    return this.oneOf([undefined, undefined, is('model', this.below(3)), under('model', 2), under('root', 8)]);
  }

  /** NUMA nodes, of which the first ones are a little too small. */
  #numaNodes(wanted: number): Tree[] {
    const sizes = [...this.some(1, 3, () => Math.max(1, wanted - this.between(1, 3))), this.between(wanted, 64)];
    return sizes.flatMap((size, numa) => this.some(size, size, () => this.#device({ numa })));
  }

  match(): Problem {
    const requests = this.some(1, 3, () => this.#request(this.#ask(this.between(3, 8), this.#perhaps())));
    const wanted = requests.reduce((sum, { exactly }) => sum + exactly.count, 0);
    const constraints = [this.#constraint('match', 'numa')];
    if (this.chance(0.3)) constraints.push(this.#constraint('match', 'model', [this.oneOf(requests)]));
    return { devices: this.#numaNodes(wanted), claims: [{ requests, constraints }] };
  }

  /** GPUs and a network card on each of several PCIe roots. */
  pairs(): Problem {
    const devices = this.some(8, 16, (root) => [
      ...this.some(1, 4, () => this.#device({ root, model: 0, numa: root % 2 })),
      ...this.some(0, 2, () => this.#device({ root, model: 1, numa: root % 2 })),
    ]).flat();
    const gpus = this.some(2, 7, () => this.#request(this.#ask(this.between(1, 3), is('model', 0))));
    const cards = gpus.map(() => this.#request(this.#ask(1, is('model', 1))));
    const pairs = gpus.map((one, i) => [one, cards[i]]);
    const constraints = pairs.map((pair) => this.#constraint('match', 'root', pair));
    if (this.chance(0.3)) constraints.push(this.#constraint('match', 'numa'));
    return { devices, claims: [{ requests: this.chance(0.5) ? pairs.flat() : [...gpus, ...cards], constraints }] };
  }

  /** Each request is for one device, because upstream compares a device only with the last one of each request. */
  distinct(): Problem {
    const roots = this.between(5, 12);
    const devices = this.some(roots, roots, (root) => this.some(2, 6, () => this.#device({ root }))).flat();
    const selector = (): Selector | undefined =>
      this.oneOf([this.#perhaps(), under('root', this.between(2, roots)), is('numa', this.below(2))]);
    const requests = this.some(roots - 2, roots, () => this.#request(this.#ask(1, selector())));
    return { devices, claims: [{ requests, constraints: [this.#constraint('distinct', 'root')] }] };
  }

  /** Early requests take what later ones need, also in other claims. */
  overlap(): Problem {
    const devices = this.some(24, 96, () => this.#device({}));
    const broad = this.some(1, 3, () => this.#request(this.#ask(this.between(1, 5), this.#perhaps())));
    const narrow = this.some(1, 3, (i) => {
      const count = this.between(1, 4);
      return this.#request(this.#ask(count, under('index', count + 4 * i + this.below(4))));
    });
    const constraints = this.chance(0.5) ? [this.#constraint('match', 'numa', broad)] : [];
    const apart = [{ requests: broad, constraints }, { requests: narrow }];
    return { devices, claims: this.chance(0.5) ? apart : [{ requests: [...broad, ...narrow], constraints }] };
  }

  prioritized(): Problem {
    const requests = this.some(1, 3, () => {
      const most = this.between(6, 18);
      return this.#request(...this.some(2, 4, (i) => this.#ask(Math.max(1, most >> i), this.#perhaps())));
    });
    const constraints = this.chance(0.6)
      ? [this.#constraint('match', 'numa')]
      : requests.map((one) => this.#constraint('match', this.oneOf(['numa', 'model']), [one]));
    return { devices: this.#numaNodes(this.between(8, 18)), claims: [{ requests, constraints }] };
  }

  /** Chips with overlapping partitions of four, two and one of their memory banks. */
  counters(): Problem {
    const banks = (from: number, size: number): Record<string, number> =>
      Object.fromEntries(this.some(size, size, (i) => [`bank-${from + i}`, 1]));
    const sharedCounters = this.some(3, 8, (i) => ({
      name: `chip-${i}`,
      counters: amounts({ cores: this.between(6, 8), ...banks(0, 4) }),
    }));
    const sizes = this.oneOf([
      [4, 2, 1],
      [1, 2, 4],
    ]);
    const devices = sharedCounters.flatMap(({ name: counterSet }, root) =>
      sizes.flatMap((size) =>
        this.some(4 / size, 4 / size, (i) => {
          const counters = amounts({ cores: 2 * size - this.below(2), ...banks(i * size, size) });
          return this.#device({ size, root, numa: root % 2 }, { consumesCounters: [{ counterSet, counters }] });
        }),
      ),
    );
    const selector = (): Selector | undefined =>
      this.oneOf([undefined, is('size', 1), is('size', 2), under('size', 4)]);
    const requests = this.some(1, 3, () =>
      this.#request(this.#ask(this.between(2, sharedCounters.length + 2), selector())),
    );
    if (this.chance(0.4)) requests.push(this.#request(this.#ask(this.between(1, 2), is('size', 4))));
    const constraints = this.chance(0.25) ? [this.#constraint('match', 'numa', [requests[0]])] : [];
    return { devices, sharedCounters, claims: [{ requests, constraints }] };
  }

  /** No two devices are alike. Each is cheap in one counter and dear in another, and few sets of them fit. */
  knapsack(): Problem {
    const [count, names] = [this.between(4, 8), this.some(2, 3, (i) => `counter-${i}`)];
    const costs = this.some(24, 48, () => {
      const weights = names.map(() => this.between(1, 100));
      const scale = this.between(950, 1_050) / weights.reduce((a, b) => a + b);
      return weights.map((weight) => Math.ceil(weight * scale));
    });
    const countersOf = (values: number[]): Tree => amounts(Object.fromEntries(values.map((one, i) => [names[i], one])));
    const devices = costs.map((cost) =>
      this.#device({}, { consumesCounters: [{ counterSet: 'chip', counters: countersOf(cost) }] }),
    );
    const limits = names.map(() => Math.round((count * this.between(965, 995)) / names.length));
    const sharedCounters = [{ name: 'chip', counters: countersOf(limits) }];
    return { devices, sharedCounters, claims: [{ requests: [this.#request(this.#ask(count))], constraints: [] }] };
  }

  /** Groups of devices, each on one PCIe root, that leave few devices over. */
  groups(): Problem {
    const requests = this.some(4, 8, () =>
      this.#request(this.#ask(this.between(2, 4), this.oneOf([undefined, under('model', 2)]))),
    );
    const devices = this.some(requests.length - 1, requests.length + 1, (root) =>
      this.some(3, 6, () => this.#device({ root })),
    ).flat();
    const constraints = requests.map((one) => this.#constraint('match', 'root', [one]));
    return { devices, claims: [{ requests, constraints }] };
  }

  /** Shares that nearly fill the devices of a NUMA node. */
  capacities(): Problem {
    const size = this.between(3, 8);
    const devices = this.some(size, 4 * size, (i) =>
      this.#device({ numa: Math.floor(i / size) }, { allowMultipleAllocations: true }),
    );
    const requests: Tree[] = [];
    for (let [room, results] = [16 * size * this.oneOf([0.8, 0.9, 1]), 0]; room > 0 && results < MAX_RESULTS - 3;) {
      const [count, share] = [this.between(1, 3), this.between(3, 12)];
      requests.push(this.#request(this.#ask(count, undefined, { capacity: { requests: { memory: `${share}Gi` } } })));
      [room, results] = [room - count * share, results + count];
    }
    return { devices, claims: [{ requests, constraints: [this.#constraint('match', 'numa')] }] };
  }
}

const FAMILIES = [
  'match',
  'pairs',
  'distinct',
  'overlap',
  'prioritized',
  'counters',
  'capacities',
  'knapsack',
  'groups',
] as const;

/** The objects of a node with one pool, a class with the driver's devices, and one pod with all claims. */
export function siteOf(name: string, { devices, sharedCounters, claims: specs }: Problem): Scenario {
  const driver = `${name}.example.com`;
  const contents: Tree[] = sharedCounters ? [{ sharedCounters }] : [];
  for (let i = 0; i < devices.length; i += SLICE_SIZE) contents.push({ devices: devices.slice(i, i + SLICE_SIZE) });
  const pool = { name, generation: 1, resourceSliceCount: contents.length };
  const claims = specs.map((devices, i) => ({ metadata: { name: `claim-${i}` }, spec: { devices } }));
  const spec = {
    nodeSelector: { 'kubernetes.io/hostname': name },
    containers: [{ name: 'main', image: 'image' }],
    resourceClaims: claims.map(({ metadata }, i) => ({ name: `c${i}`, resourceClaimName: metadata.name })),
  };
  return {
    name,
    nodes: [nodeOf(name)],
    classes: [{ metadata: { name }, spec: { selectors: [{ cel: { expression: `device.driver == '${driver}'` } }] } }],
    slices: contents.map((content, i) => ({
      metadata: { name: `${name}-${i}` },
      spec: { driver, nodeName: name, pool, ...content },
    })),
    rules: [],
    steps: [{ claims, pod: { metadata: { name: 'pod' }, spec }, isPinned: true }],
  };
}

export function hardScenarioOf(seed: number): HardScenario {
  const [generator, family] = [new Generator(seed), FAMILIES[seed % FAMILIES.length]!];
  const problem = generator[family]();
  const leaksCounters = problem.sharedCounters !== undefined && problem.claims[0].constraints.length > 0;
  return { ...siteOf(generator.name, problem), family, leaksCounters };
}
