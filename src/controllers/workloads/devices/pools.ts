/** Gathers the devices that a node can reach, in the order in which they are allocated. */
import { type Features, isEnabled } from '../../../machinery/api/features.ts';
import { at, int, mapOf, objects, quantity, size, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import { stringifyJson } from '../../../machinery/codec/json/json.ts';
import { compareText } from '../../../util/go-strings.ts';
import { filterSliced, type Sliced } from '../../runtime/step-meter.ts';
import { matchesNodeSelector } from '../placement.ts';
import { amountOf } from './capacity.ts';

/** Amounts by `SET/COUNTER`. */
export type Counters = Map<string, bigint>;

/** One generation of a pool. */
export interface Pool {
  /** `DRIVER/NAME`, equal for all generations. */
  id: string;
  driver: string;
  name: string;
  generation: number;
  slices: Slice[];
  /** Set on first use. Null if counter sets repeat, or a device consumes an unknown counter. */
  counters?: Counters | null;
}

interface Slice {
  pool: Pool;
  spec: JsonObject;
  devices: Device[];
}

export interface Device {
  /** `DRIVER/POOL/NAME`. */
  id: string;
  /** Rises with the name of its slice and its position there. */
  order: number;
  pool: Pool;
  spec: JsonObject;
  /** The slice or device whose `nodeName`, `nodeSelector` or `allNodes` applies. */
  location: JsonObject;
}

/** The devices of one slice that the same nodes reach. */
interface Group {
  number: number;
  slice: Slice;
  devices: Device[];
}

/** What a node reaches of a pool. Nodes that reach the same share it. */
export interface PoolPart {
  number: number;
  pool: Pool;
  /** Empty unless the pool is usable. */
  devices: Device[];
  state: 'usable' | 'incomplete' | 'invalid';
  hasBindingConditions: boolean;
}

/** The entries of `sharedCounters` or `consumesCounters`. `field` has the name of each set. */
export const countersOf = (sets: JsonValue | undefined, field: 'name' | 'counterSet'): [string, bigint][] =>
  objects(sets).flatMap((set) =>
    Object.entries(mapOf(set.counters)).map(([name, counter]): [string, bigint] => [
      `${text(set[field])}/${name}`,
      amountOf(quantity(at(counter, 'value'))),
    ]),
  );

function* sharedCounters({ slices }: Pool): Sliced<Counters | null> {
  const sets = slices.flatMap(({ spec }) => objects(spec.sharedCounters));
  if (new Set(sets.map(({ name }) => name)).size < sets.length) return null;
  const counters: Counters = new Map();
  for (const set of sets) {
    yield 0;
    for (const [key, amount] of countersOf([set], 'name')) counters.set(key, amount);
  }
  for (const { spec } of slices.flatMap(({ devices }) => devices)) {
    yield 5;
    if (!countersOf(spec.consumesCounters, 'counterSet').every(([key]) => counters.has(key))) return null;
  }
  return counters;
}

const inAllocationOrder = (a: PoolPart, b: PoolPart): number =>
  Number(a.hasBindingConditions) - Number(b.hasBindingConditions) ||
  compareText(a.pool.driver, b.pool.driver) ||
  compareText(a.pool.name, b.pool.name);

function cached<K, V>(map: Map<K, V>, key: K, create: () => V): V {
  if (!map.has(key)) map.set(key, create());
  return map.get(key)!;
}

export class Pools {
  readonly #generations = new Map<string, Pool>();
  readonly #latest = new Map<string, number>();
  readonly #local = new Map<string, Group[]>();
  /** By the JSON of their node selector. */
  readonly #selected = new Map<string, { selector: JsonValue | undefined; groups: Group[] }>();
  readonly #parts = new Map<string, PoolPart | undefined>();
  readonly #lists = new Map<string, readonly PoolPart[]>();
  readonly #byNode = new Map<KubeObject, readonly PoolPart[]>();
  #count = 0;

  /** The slices must be in the order of their names. */
  static *of(slices: readonly KubeObject[], features: Features | undefined): Sliced<Pools> {
    const pools = new Pools();
    const hasPartitions = isEnabled(features, 'DRAPartitionableDevices');
    for (const slice of slices) {
      const spec = mapOf(slice.spec);
      yield 200 + 50 * size(spec.devices);
      if (hasPartitions || (spec.perDeviceNodeSelection ?? spec.sharedCounters) === undefined) pools.#add(spec);
    }
    return pools;
  }

  /** Nodes that reach the same devices get the same list. */
  *reachedBy(node: KubeObject): Sliced<readonly PoolPart[]> {
    const known = this.#byNode.get(node);
    if (known !== undefined) return known;
    const selected = yield* filterSliced(this.#selected.values(), ({ selector }) =>
      matchesNodeSelector(selector, node),
    );
    const groups = [...(this.#local.get(node.metadata.name!) ?? []), ...selected.flatMap((one) => one.groups)];
    yield 50 * groups.length;
    const parts: PoolPart[] = [];
    for (const ofPool of Map.groupBy(groups, ({ slice }) => slice.pool.id).values()) {
      const key = ofPool.map(({ number }) => number).join();
      if (!this.#parts.has(key)) this.#parts.set(key, yield* this.#partOf(ofPool));
      const part = this.#parts.get(key);
      if (part !== undefined) parts.push(part);
    }
    const key = parts.map(({ number }) => number).join();
    const list = cached(this.#lists, key, () => parts.sort(inAllocationOrder));
    this.#byNode.set(node, list);
    return list;
  }

  #add(spec: JsonObject): void {
    const [driver, name] = [text(spec.driver), text(at(spec, 'pool', 'name'))];
    const [id, generation] = [`${driver}/${name}`, int(at(spec, 'pool', 'generation'))];
    const pool = cached(this.#generations, `${id} ${generation}`, () => ({ id, driver, name, generation, slices: [] }));
    this.#latest.set(id, Math.max(generation, this.#latest.get(id) ?? generation));
    const isPerDevice = spec.perDeviceNodeSelection === true;
    const devices = objects(spec.devices).map((device) => ({
      id: `${id}/${text(device.name)}`,
      order: this.#count++,
      pool,
      spec: device,
      location: isPerDevice ? device : spec,
    }));
    const slice = { pool, spec, devices };
    pool.slices.push(slice);
    if (!isPerDevice) this.#groupsAt(spec).push({ number: this.#count++, slice, devices });
    else
      for (const [groups, members] of Map.groupBy(devices, ({ location }) => this.#groupsAt(location)))
        groups.push({ number: this.#count++, slice, devices: members });
  }

  #groupsAt({ nodeName, nodeSelector: selector, allNodes }: JsonObject): Group[] {
    if (text(nodeName) !== '') return cached(this.#local, text(nodeName), () => []);
    if (selector === undefined && allNodes !== true) return [];
    return cached(this.#selected, stringifyJson(selector ?? null), () => ({ selector, groups: [] })).groups;
  }

  /** Undefined if a newer generation is being published for other nodes. */
  *#partOf(all: readonly Group[]): Sliced<PoolPart | undefined> {
    const pool = all.map(({ slice }) => slice.pool).reduce((a, b) => (b.generation > a.generation ? b : a));
    const groups = all.filter(({ slice }) => slice.pool === pool);
    const slices = [...new Set(groups.map(({ slice }) => slice))];
    const part = { number: this.#count++, pool, devices: [], hasBindingConditions: false };
    const expected = int(at(slices[0]!.spec, 'pool', 'resourceSliceCount'));
    if (slices.length !== expected) {
      if (pool.generation < this.#latest.get(pool.id)!) return undefined;
      if (pool.slices.length !== expected) return { ...part, state: 'incomplete' };
    }
    if (pool.counters === undefined) pool.counters = yield* sharedCounters(pool);
    const listed = slices.flatMap(({ devices }) => devices);
    yield 20 * listed.length;
    if (pool.counters === null || new Set(listed.map(({ id }) => id)).size < listed.length)
      return { ...part, state: 'invalid' };
    return {
      ...part,
      state: 'usable',
      devices: groups.flatMap(({ devices }) => devices).sort((a, b) => a.order - b.order),
      hasBindingConditions: listed.some(({ spec }) => size(spec.bindingConditions) > 0),
    };
  }
}
