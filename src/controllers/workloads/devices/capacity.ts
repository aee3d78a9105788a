/** How much of a device's capacities a request consumes. */
import { mapOf, quantity, texts } from '../../../machinery/api/fields.ts';
import type { JsonObject, JsonValue } from '../../../machinery/api/object.ts';
import { formatQuantity, unitsOf } from '../../../machinery/api/quantity.ts';
import { ownValue } from '../../../util/own.ts';
import { spend } from '../../../util/work-meter.ts';

/** In billionths, the precision of a quantity. */
export function amountOf(value: string): bigint {
  spend(100);
  return unitsOf(value, -9);
}

export interface Share {
  capacity: string;
  /** As it is recorded in the allocation. */
  quantity: string;
  amount: bigint;
  /** All that the device has. */
  limit: bigint;
}

function withinRange(requested: string, { min, max, step }: JsonObject): string | undefined {
  let rounded = amountOf(requested) < amountOf(quantity(min)) ? quantity(min) : requested;
  const [first, unit] = [unitsOf(quantity(min), 0), unitsOf(quantity(step), 0)];
  if (unit > 0n && amountOf(requested) >= amountOf(quantity(min))) {
    const steps = (unitsOf(requested, 0) - first + unit - 1n) / unit;
    rounded = formatQuantity({ unscaled: first + steps * unit, exponent: 0, format: 'BinarySI' });
  }
  return max !== undefined && amountOf(rounded) > amountOf(quantity(max)) ? undefined : rounded;
}

/** Rounds up to what the capacity's policy allows. Undefined if it allows nothing that large. */
function granted({ value, requestPolicy }: JsonObject, requested: JsonValue | undefined): string | undefined {
  const policy = mapOf(requestPolicy);
  if (requested === undefined) return quantity(policy.default ?? value);
  if (policy.validRange !== undefined) return withinRange(quantity(requested), mapOf(policy.validRange));
  const [allowed, amount] = [texts(policy.validValues), amountOf(quantity(requested))];
  return allowed.length === 0 ? quantity(requested) : allowed.find((one) => amountOf(one) >= amount);
}

/** One share of each capacity. Undefined if the device lacks a requested one, or its policy refuses the amount. */
export function sharesOf(device: JsonObject, requests: JsonObject): Share[] | undefined {
  const capacities = mapOf(device.capacity);
  if (Object.keys(requests).some((name) => ownValue(capacities, name) === undefined)) return undefined;
  const shares: Share[] = [];
  for (const [capacity, entry] of Object.entries(capacities)) {
    const value = granted(mapOf(entry), ownValue(requests, capacity));
    if (value === undefined) return undefined;
    shares.push({ capacity, quantity: value, amount: amountOf(value), limit: amountOf(quantity(mapOf(entry).value)) });
  }
  return shares;
}
