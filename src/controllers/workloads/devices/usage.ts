/** What allocated claims take of devices, their capacities and their pools' counters. */
import { deviceId } from '../../../machinery/api/device-id.ts';
import { mapOf, quantity } from '../../../machinery/api/fields.ts';
import type { JsonObject } from '../../../machinery/api/object.ts';
import { increase } from '../../../util/counts.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { amountOf } from './capacity.ts';
import { type Counters, countersOf, type Pool, type PoolPart } from './pools.ts';

export interface DeviceUse {
  isExclusive: boolean;
  /** By capacity. */
  consumed?: Map<string, bigint>;
}

export function addAmount(amounts: Map<string, bigint>, key: string, amount: bigint): void {
  amounts.set(key, (amounts.get(key) ?? 0n) + amount);
}

export class Usage {
  /** By the device's id. */
  readonly devices: Map<string, DeviceUse> = new Map();
  /** By the pool's id. */
  readonly #allocations = new Map<string, number>();
  readonly #free = new Map<Pool, { version: number; counters: Counters }>();

  /** Admin access takes nothing. */
  add(results: readonly JsonObject[]): void {
    for (const result of results) {
      if (result.adminAccess === true) continue;
      const id = deviceId(result);
      const use = this.devices.get(id) ?? { isExclusive: false };
      use.isExclusive ||= result.shareID === undefined;
      for (const [capacity, value] of Object.entries(mapOf(result.consumedCapacity))) {
        use.consumed ??= new Map();
        addAmount(use.consumed, capacity, amountOf(quantity(value)));
      }
      this.devices.set(id, use);
      increase(this.#allocations, `${result.driver}/${result.pool}`, 1);
    }
  }

  /** Rises whenever a device of these pools is allocated. */
  versionOf(parts: readonly Pick<PoolPart, 'pool'>[]): number {
    return parts.reduce((sum, { pool }) => sum + (this.#allocations.get(pool.id) ?? 0), 0);
  }

  /** A shared device consumes its counters once. A pool that has overspent one counter has none left. */
  *freeCounters(pool: Pool): Sliced<Counters> {
    const [known, version] = [this.#free.get(pool), this.versionOf([{ pool }])];
    if (known?.version === version) return known.counters;
    const counters = new Map(pool.counters);
    for (const { devices } of pool.slices) {
      yield 5 * devices.length;
      for (const { spec } of devices.filter(({ id }) => this.devices.has(id)))
        for (const [key, amount] of countersOf(spec.consumesCounters, 'counterSet')) addAmount(counters, key, -amount);
    }
    yield 10 * counters.size;
    if (counters.values().some((amount) => amount < 0n)) counters.clear();
    this.#free.set(pool, { version, counters });
    return counters;
  }
}
