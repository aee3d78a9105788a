/** Makes the nodes, devices, claims and pods of a seed. Seeds share no node, driver or namespace. */
import type { Tree } from '../../e2e/api.ts';
import { Dice } from './dice.ts';

export const SITE_LABEL = 'example.com/site';
const RACK_LABEL = 'example.com/rack';
const MODELS = ['a100', 'h100', 't4'];
const TAINT = { key: 'example.com/health', value: 'poor' };

/** Each selector, with the same test written for the checker. `D` stands for the driver. */
export const SELECTORS: ReadonlyMap<string, (device: Tree) => boolean> = new Map([
  ["device.attributes['D'].model == 'a100'", (one: Tree) => one.attributes.model.string === 'a100'],
  ["device.attributes['D'].model != 't4'", (one) => one.attributes.model.string !== 't4'],
  [
    "cel.bind(a, device.attributes['D'], a.numa == 0 || a.index > 2)",
    ({ attributes: a }) => a.numa.int === 0 || a.index.int > 2,
  ],
  [
    "device.capacity['D'].memory.compareTo(quantity('32Gi')) >= 0",
    (one) => Number.parseInt(one.capacity.memory.value, 10) >= 32,
  ],
  [
    "device.attributes['D'].firmware.isGreaterThan(semver('1.2.0'))",
    (one) => one.attributes.firmware.version === '1.10.0',
  ],
  ["device.attributes['D'].?fast.orValue(false)", (one) => one.attributes.fast?.bool === true],
  [
    "!has(device.attributes['other.example.com'].model) && !device.allowMultipleAllocations",
    (one) => !one.allowMultipleAllocations,
  ],
  // It fails for a device without the attribute.
  ["device.attributes['D'].fast", (one) => one.attributes.fast?.bool === true],
]);

export interface Step {
  claims: Tree[];
  pod: Tree;
  /** Both schedulers must then choose the same devices. */
  isPinned: boolean;
}

export interface Scenario {
  /** Also that of its namespace, and the start of all others. */
  name: string;
  nodes: Tree[];
  classes: Tree[];
  slices: Tree[];
  rules: Tree[];
  /** The pinned ones come first. */
  steps: Step[];
}

class Generator extends Dice {
  readonly name: string;
  readonly driver: string;
  readonly nodes: string[];
  /** Upstream does not give counters back when a taint or constraint rejects a device, so no seed has both. */
  readonly #hasCounters: boolean;
  readonly #claimNames: string[] = [];

  constructor(seed: number) {
    super(seed);
    this.name = `seed-${seed}`;
    this.driver = `${this.name}.example.com`;
    this.nodes = ['a', 'b', 'c'].map((node) => `${this.name}-${node}`);
    this.#hasCounters = seed % 3 === 0;
  }

  #device(index: number, hasAllAttributes = false): Tree {
    const isShared = !this.#hasCounters && this.chance(0.2);
    const requestPolicy = this.oneOf([
      undefined,
      { default: '8Gi', validRange: { min: '4Gi', step: '4Gi', max: '16Gi' } },
      { default: '4Gi', validValues: ['4Gi', '12Gi'] },
    ]);
    const effect = this.oneOf(['NoSchedule', 'NoExecute', 'None']);
    return {
      name: `dev-${index}`,
      attributes: {
        model: { string: this.oneOf(MODELS) },
        numa: { int: this.below(2) },
        index: { int: index },
        firmware: { version: this.oneOf(['1.2.0', '1.10.0']) },
        ...((this.chance(0.7) || hasAllAttributes) && { fast: { bool: this.chance(0.7) } }),
      },
      capacity: { memory: { value: this.oneOf(['16Gi', '32Gi', '80Gi']), ...(isShared && { requestPolicy }) } },
      ...(isShared && { allowMultipleAllocations: true }),
      ...(!this.#hasCounters && this.chance(0.15) && { taints: [{ ...TAINT, effect }] }),
    };
  }

  #nodesWith(key: string, value: string): Tree {
    const labels = { [SITE_LABEL]: this.name, [key]: value };
    const matchExpressions = Object.entries(labels).map(([key, one]) => ({ key, operator: 'In', values: [one] }));
    return { nodeSelectorTerms: [{ matchExpressions }] };
  }

  #pool(name: string, specs: Tree[], generation = 1, resourceSliceCount = specs.length): Tree[] {
    return specs.map((spec, i) => ({
      metadata: { name: `${name}-${generation}-${i}` },
      spec: { driver: this.driver, pool: { name, generation, resourceSliceCount }, ...spec },
    }));
  }

  #localPool(nodeName: string): Tree[] {
    const devices = this.some(2, 6, (i) => this.#device(i));
    if (this.#hasCounters) {
      const counters = (value: number): Tree => ({ cores: { value: String(value) } });
      for (const one of devices) one.consumesCounters = [{ counterSet: 'chip', counters: counters(1 + this.below(4)) }];
      const sharedCounters = [{ name: 'chip', counters: counters(4 + this.below(6)) }];
      return this.#pool(nodeName, [
        { nodeName, sharedCounters },
        { nodeName, devices },
      ]);
    }
    const halves = [devices.slice(0, 1), devices.slice(1)].map((half) => ({ nodeName, devices: half }));
    if (this.chance(0.06)) return this.#pool(nodeName, halves, 1, 3);
    if (this.chance(0.06)) return this.#pool(nodeName, [halves[1], halves[1]]);
    const outdated = this.chance(0.2) ? this.#pool(nodeName, [{ nodeName, devices: [this.#device(9)] }]) : [];
    return [...outdated, ...this.#pool(nodeName, halves, 2)];
  }

  slices(): Tree[] {
    const locations = [{ nodeName: this.oneOf(this.nodes) }, { nodeSelector: this.#nodesWith(RACK_LABEL, '0') }];
    // Upstream also fails on a selector's error for a device that the node cannot reach.
    const shared = this.oneOf([
      { nodeSelector: this.#nodesWith(SITE_LABEL, this.name), devices: this.some(1, 2, (i) => this.#device(i)) },
      {
        perDeviceNodeSelection: true,
        devices: this.some(1, 3, (i) => ({ ...this.#device(i, true), ...this.oneOf(locations) })),
      },
    ]);
    const network = this.#pool(`${this.name}-${this.oneOf(['0', 'z'])}-network`, [shared]);
    return [...this.nodes.flatMap((node) => this.#localPool(node)), ...(this.chance(0.5) ? network : [])];
  }

  rules(): Tree[] {
    if (this.#hasCounters || this.chance(0.6)) return [];
    const deviceSelector = { driver: this.driver, ...this.oneOf([{ device: 'dev-1' }, { pool: this.nodes[0] }]) };
    return [{ metadata: { name: this.name }, spec: { deviceSelector, taint: { ...TAINT, effect: 'NoSchedule' } } }];
  }

  #selector(expression: string): Tree {
    return { cel: { expression: expression.replaceAll("'D'", `'${this.driver}'`) } };
  }

  #config(value: string): Tree {
    return { opaque: { driver: this.driver, parameters: { value, unset: null } } };
  }

  classes(): Tree[] {
    const own = this.#selector("device.driver == 'D'");
    const large = [own, this.#selector([...SELECTORS.keys()][3]!)];
    return [
      {
        metadata: { name: `${this.name}-any` },
        spec: { selectors: [own], extendedResourceName: `${this.driver}/gpu` },
      },
      { metadata: { name: `${this.name}-large` }, spec: { selectors: large, config: [this.#config('class')] } },
    ];
  }

  #request(isSubrequest: boolean): Tree {
    const toleration = { key: TAINT.key, operator: 'Exists', effect: this.oneOf(['NoSchedule', 'NoExecute']) };
    return {
      deviceClassName: `${this.name}-${this.chance(0.01) ? 'missing' : this.oneOf(['any', 'any', 'large'])}`,
      ...(this.chance(0.1)
        ? { allocationMode: 'All' }
        : { allocationMode: 'ExactCount', count: this.oneOf([1, 1, 1, 2, 3]) }),
      ...(this.chance(0.35) && { selectors: [this.#selector(this.oneOf([...SELECTORS.keys()]))] }),
      ...(this.chance(0.25) && { tolerations: [toleration] }),
      ...(this.chance(0.25) && { capacity: { requests: { memory: this.oneOf(['1Gi', '5Gi', '12Gi', '20Gi']) } } }),
      ...(!isSubrequest && this.chance(0.15) && { adminAccess: true }),
    };
  }

  #claim(name: string): Tree {
    const requests = this.some(1, 2, (i): Tree => {
      if (this.chance(0.75)) return { name: `r${i}`, exactly: this.#request(false) };
      return { name: `r${i}`, firstAvailable: this.some(1, 3, (j) => ({ name: `s${j}`, ...this.#request(true) })) };
    });
    const names = requests.flatMap(({ name, firstAvailable }) => (firstAvailable ? [name, `${name}/s0`] : [name]));
    const scope = (): string[] => names.filter(() => this.chance(0.5));
    // Upstream compares a device only with the last one of each request.
    const isSingle = requests.flatMap((one) => one.firstAvailable ?? one.exactly).every(({ count }) => count === 1);
    const type = isSingle && this.chance(0.5) ? 'distinctAttribute' : 'matchAttribute';
    const constraint = { [type]: `${this.driver}/${this.oneOf(['numa', 'model', 'fast'])}`, requests: scope() };
    const constraints = !this.#hasCounters && this.chance(0.35) ? [constraint] : [];
    const config = this.chance(0.3) ? [{ ...this.#config('claim'), requests: scope() }] : [];
    return { metadata: { name }, spec: { devices: { requests, constraints, config } } };
  }

  #container(name: string, restartPolicy?: string): Tree {
    const resource = this.oneOf([`${this.driver}/gpu`, `deviceclass.resource.kubernetes.io/${this.name}-large`]);
    return { name, image: 'image', restartPolicy, resources: { limits: { [resource]: String(1 + this.below(2)) } } };
  }

  step(index: number, isPinned: boolean): Step {
    const isExtended = this.chance(0.15);
    const claims = this.some(isExtended ? 0 : 1, this.oneOf([1, 1, 2]), (i) => this.#claim(`claim-${index}-${i}`));
    const names = claims.map(({ metadata }) => metadata.name);
    if (this.#claimNames.length > 0 && this.chance(0.15)) names.unshift(this.oneOf(this.#claimNames));
    const spec = {
      nodeSelector: isPinned ? { 'kubernetes.io/hostname': this.oneOf(this.nodes) } : { [SITE_LABEL]: this.name },
      containers: [isExtended ? this.#container('main') : { name: 'main', image: 'image' }],
      initContainers: this.some(0, isExtended ? 2 : 0, (i) =>
        this.#container(`init-${i}`, this.oneOf(['Always', undefined])),
      ),
      resourceClaims: names.map((resourceClaimName, i) => ({ name: `c${i}`, resourceClaimName })),
    };
    this.#claimNames.push(...claims.map(({ metadata }) => metadata.name));
    return { claims, pod: { metadata: { name: `pod-${index}` }, spec }, isPinned };
  }
}

export function nodeOf(name: string, labels: Tree = {}): Tree {
  const allocatable = { cpu: '64', memory: '256Gi', pods: '110' };
  return {
    metadata: { name, labels: { 'kubernetes.io/hostname': name, ...labels } },
    status: { allocatable, capacity: allocatable, conditions: [{ type: 'Ready', status: 'True' }] },
  };
}

export function scenarioOf(seed: number, hasRules: boolean): Scenario {
  const generator = new Generator(seed);
  const { name } = generator;
  const nodes = generator.nodes.map((node, i) => nodeOf(node, { [SITE_LABEL]: name, [RACK_LABEL]: `${i >> 1}` }));
  const [classes, slices, rules] = [generator.classes(), generator.slices(), generator.rules()];
  const steps = Array.from({ length: 10 }, (_, i) => generator.step(i, i < 7));
  return { name, nodes, classes, slices, rules: hasRules ? rules : [], steps };
}
