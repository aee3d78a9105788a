/** Which devices could serve a request, whatever the pod's other requests get. */
import { type Features, isEnabled } from '../../../machinery/api/features.ts';
import { objects, size, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { releaseOf } from '../../../machinery/api/releases.ts';
import { type SelectorFailure, selectsDevice } from '../../../machinery/cel/device-matching.ts';
import { spend } from '../../../util/work-meter.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { tolerates } from '../placement.ts';
import { type Share, sharesOf } from './capacity.ts';
import { type Counters, countersOf, type Device, type PoolPart } from './pools.ts';
import { AllocationError, type Alternative, selectorsOf } from './requests.ts';
import { type RuleFinder, taintOf } from './taints.ts';
import type { Usage } from './usage.ts';

/** About 2 MB. */
const MAX_CACHED_RESULTS = 50_000;
const MISSING_KEY_HINT =
  '. consider using CEL optional chaining (.? followed by orValue()) or guarding the check with has() for optional fields';

export interface Candidate {
  device: Device;
  /** Defined if several requests can share the device. */
  shares: Share[] | undefined;
  /** It is in use or has an untolerated taint. Only a request for all devices has such candidates. */
  isBlocked?: boolean;
  /** A selector failed. As upstream, that counts only if the search gets this far. */
  hasError?: boolean;
}

/** The cluster's devices as the search sees them. */
export class Catalog {
  readonly features: Features | undefined;
  readonly usage: Usage;
  readonly classes: ReadonlyMap<string, KubeObject>;
  readonly #rulesOf: RuleFinder;
  readonly #hasSharing: boolean;
  readonly #results = new Map<string, Map<Device, boolean | 'error'>>();
  #resultCount = 0;

  constructor(features: Features | undefined, classes: Catalog['classes'], rulesOf: RuleFinder, usage: Usage) {
    [this.features, this.classes, this.#rulesOf, this.usage] = [features, classes, rulesOf, usage];
    this.#hasSharing = isEnabled(features, 'DRAConsumableCapacity');
  }

  isTaken({ isAdmin }: Alternative, device: Device): boolean {
    const use = isAdmin ? undefined : this.usage.devices.get(device.id);
    return use !== undefined && (use.isExclusive || !this.#isShareable(device));
  }

  /** Undefined if the device does not match the request, or has too little capacity left. */
  *candidate(alternative: Alternative, device: Device): Sliced<Candidate | undefined> {
    if (size(device.spec.bindingConditions) > 0 && !isEnabled(this.features, 'DRADeviceBindingConditions'))
      return undefined;
    const match = yield* this.#match(alternative, device);
    if (!match) return undefined;
    const isShareable = this.#isShareable(device);
    if (match === 'error') return { device, shares: isShareable ? [] : undefined, hasError: true };
    const shares = isShareable || alternative.capacity ? sharesOf(device.spec, alternative.capacity ?? {}) : [];
    const consumed = this.usage.devices.get(device.id)?.consumed;
    if (!shares?.every(({ capacity, amount, limit }) => amount + (consumed?.get(capacity) ?? 0n) <= limit))
      return undefined;
    const isBlocked = this.isTaken(alternative, device) || this.#isTainted(alternative, device);
    return { device, shares: isShareable ? shares : undefined, isBlocked };
  }

  #isShareable({ spec }: Device): boolean {
    return this.#hasSharing && spec.allowMultipleAllocations === true;
  }

  #isTainted({ tolerations }: Alternative, { pool, spec }: Device): boolean {
    const rules = this.#rulesOf({ driver: pool.driver, pool: pool.name, device: spec.name });
    const taints = [...objects(spec.taints), ...rules.map(taintOf)];
    if (taints.length === 0 || !isEnabled(this.features, 'DRADeviceTaints')) return false;
    spend(10 * taints.length * (1 + tolerations.length));
    return taints
      .filter(({ effect }) => effect === 'NoSchedule' || effect === 'NoExecute')
      .some((taint) => !tolerations.some((toleration) => tolerates(toleration, taint, undefined)));
  }

  /** For a candidate that {@link Candidate.hasError}. */
  errorOf({ className, selectors, claim }: Alternative, device: Device): AllocationError {
    const ofClass = selectorsOf(this.classes.get(className)!.spec);
    const all = [...ofClass, ...selectors];
    const position = all.findIndex(
      (one) => (this.#results.get(one)?.get(device) ?? this.#evaluate(one, device)) !== true,
    );
    const failure = this.#evaluate(all[position]!, device) as SelectorFailure;
    if (position < ofClass.length)
      return new AllocationError(`class ${className}${this.#describe(failure, position, device)}`);
    return new AllocationError(this.#describe(failure, position - ofClass.length, device), claim);
  }

  *#match({ className, selectors }: Alternative, device: Device): Sliced<boolean | 'error'> {
    for (const expression of [...selectorsOf(this.classes.get(className)!.spec), ...selectors]) {
      yield 10;
      let result = this.#results.get(expression)?.get(device);
      if (result === undefined) {
        const evaluated = this.#evaluate(expression, device);
        result = typeof evaluated === 'boolean' ? evaluated : 'error';
        if (++this.#resultCount % MAX_CACHED_RESULTS === 0) this.#results.clear();
        this.#results.set(expression, (this.#results.get(expression) ?? new Map()).set(device, result));
      }
      if (result !== true) return result;
    }
    return true;
  }

  #evaluate(expression: string, { pool, spec }: Device): boolean | SelectorFailure {
    return selectsDevice(releaseOf(this.features), expression, pool.driver, spec);
  }

  #describe({ stage, message }: SelectorFailure, index: number, { id }: Device): string {
    if (stage === 'compile' || !isEnabled(this.features, 'DeviceSelectorErrorDetails'))
      return `: selector #${index}: CEL ${stage} error: ${message}`;
    const hint = message.includes('no such key:') ? MISSING_KEY_HINT : '';
    return `: selector #${index} on device ${id}: CEL runtime error: ${message}${hint}`;
  }
}

/** What a device takes of its pool's counters, and what the pool has left. */
interface CounterNeed {
  amounts: [key: string, amount: bigint][];
  free: Counters;
}

/** A device for an alternative. */
export interface Selection extends Candidate {
  alternative: Alternative;
  counters: CounterNeed | undefined;
  /** Its {@link attributeOf} for each of the alternative's constraints. */
  values: (string | undefined)[];
}

/** The candidates of one alternative on one node. Devices are looked at only as far as the search asks. */
export class Candidates {
  readonly found: Selection[] = [];
  /** The position of the last one with an error. */
  lastError = -1;
  readonly #catalog: Catalog;
  readonly #alternative: Alternative;
  readonly #devices: Iterator<Device, undefined>;
  readonly #onFound: (objects: number) => void;

  /** `onFound` learns how many objects a candidate holds in memory. */
  constructor(
    catalog: Catalog,
    alternative: Alternative,
    parts: readonly PoolPart[],
    onFound: (objects: number) => void,
  ) {
    [this.#catalog, this.#alternative, this.#onFound] = [catalog, alternative, onFound];
    this.#devices = parts.values().flatMap(({ devices }) => devices);
  }

  /** Whether there are that many. */
  *reach(count: number): Sliced<boolean> {
    const [catalog, alternative] = [this.#catalog, this.#alternative];
    const wantsAll = alternative.count === undefined;
    while (this.found.length < count) {
      const device = this.#devices.next().value;
      if (device === undefined) return false;
      spend(10);
      if (!wantsAll && catalog.isTaken(alternative, device)) continue;
      yield 30;
      const candidate = yield* catalog.candidate(alternative, device);
      if (candidate === undefined || (candidate.isBlocked && !wantsAll)) continue;
      if (candidate.hasError) this.lastError = this.found.length;
      const counters = yield* this.#countersOf(candidate);
      spend(30 * alternative.constraints.length);
      const values = alternative.constraints.map(({ attribute }) => attributeOf(device, attribute));
      const { shares, isBlocked = false, hasError = false } = candidate;
      this.found.push({ device, shares, isBlocked, hasError, alternative, counters, values });
      this.#onFound(1 + (values.length >> 2) + (shares?.length ?? 0) + (counters?.amounts.length ?? 0));
    }
    return true;
  }

  *#countersOf({ device, shares }: Candidate): Sliced<CounterNeed | undefined> {
    const { usage } = this.#catalog;
    const amounts = countersOf(device.spec.consumesCounters, 'counterSet');
    if (amounts.length === 0 || (shares !== undefined && usage.devices.has(device.id))) return undefined;
    return { amounts, free: yield* usage.freeCounters(device.pool) };
  }
}

/** A text that is equal for equal values of one type. Undefined if the device lacks the attribute. */
function attributeOf({ pool, spec }: Device, name: string): string | undefined {
  const attributes = (spec.attributes ?? {}) as Record<string, Record<string, string | number | bigint | boolean>>;
  const short = name.startsWith(`${pool.driver}/`) ? name.slice(pool.driver.length + 1) : name;
  const key = [name, short].find((one) => Object.hasOwn(attributes, one));
  return key && text(Object.entries(attributes[key]!)[0]?.join(' '));
}
