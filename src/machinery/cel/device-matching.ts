/** Evaluates the selectors of DeviceClasses and ResourceClaims for a device. */
import { compiledByText } from '../../util/compiled-cache.ts';
import { MAX_STEPS, metered, newMeter, spend, WorkExceeded } from '../../util/work-meter.ts';
import { withGates } from '../api/features.ts';
import { mapOf, quantity, text } from '../api/fields.ts';
import type { JsonObject, JsonValue } from '../api/object.ts';
import { perRelease, type Release } from '../api/releases.ts';
import { check } from './check.ts';
import { deviceEnvironment, MAX_SELECTOR_COST } from './device-selectors.ts';
import { CompileError } from './environment.ts';
import { type Program, ProgramError, planProgram } from './interpreter.ts';
import { quantityValue } from './library/quantity.ts';
import { semverValue } from './library/semver.ts';
import { CelMap, EntryMap, typeName, type Value } from './values.ts';

/** An error can quote a string of megabytes that the selector has built. */
const MAX_MESSAGE = 512;

/** Converts each entry when it is read. */
class LazyMap<T> extends CelMap {
  readonly #entries: ReadonlyMap<string, T>;
  readonly #convert: (entry: T) => Value;

  constructor(entries: ReadonlyMap<string, T>, convert: (entry: T) => Value) {
    super();
    [this.#entries, this.#convert] = [entries, convert];
  }

  get size(): number {
    return this.#entries.size;
  }

  keys(): Iterable<string> {
    return this.#entries.keys();
  }

  override has(key: Value): boolean {
    return this.#entries.has(key as string);
  }

  get(key: Value): Value | undefined {
    return this.has(key) ? this.#convert(this.#entries.get(key as string)!) : undefined;
  }
}

/** An unknown domain reads as an empty map. */
class DomainMap extends LazyMap<Map<string, JsonObject>> {
  override get(key: Value): Value {
    return super.get(key) ?? new EntryMap();
  }
}

/** A name without a domain belongs to the driver's. */
function byDomain(driver: string, entries: JsonValue | undefined, convert: (entry: JsonObject) => Value): DomainMap {
  const domains = new Map<string, Map<string, JsonObject>>();
  for (const [name, entry] of Object.entries(mapOf(entries))) {
    spend(20);
    const slash = name.indexOf('/');
    const domain = slash < 0 ? driver : name.slice(0, slash);
    domains.set(domain, (domains.get(domain) ?? new Map()).set(name.slice(slash + 1), mapOf(entry)));
  }
  return new DomainMap(domains, (domain) => new LazyMap(domain, convert));
}

function attributeValue({ int, bool, string, version }: JsonObject): Value {
  if (typeof int === 'number' || typeof int === 'bigint') return BigInt(int);
  if (typeof bool === 'boolean') return bool;
  return version === undefined ? text(string) : semverValue(text(version));
}

const deviceValue = (driver: string, device: JsonObject): Value =>
  new EntryMap([
    ['driver', driver],
    ['allowMultipleAllocations', device.allowMultipleAllocations === true],
    ['attributes', byDomain(driver, device.attributes, attributeValue)],
    ['capacity', byDomain(driver, device.capacity, ({ value }) => quantityValue(quantity(value)))],
  ]);

export interface SelectorFailure {
  stage: 'compile' | 'runtime';
  message: string;
}

function compile(expression: string): Program | SelectorFailure {
  const environment = { ...deviceEnvironment, stored: true };
  try {
    return planProgram(environment, check(environment, expression).expr);
  } catch (error) {
    if (!(error instanceof CompileError || error instanceof ProgramError)) throw error;
    return { stage: 'compile', message: `compilation failed: ${error.message}` };
  }
}

const compilerOf = perRelease((kubernetesVersion) =>
  compiledByText((expression) => withGates({ kubernetesVersion }, () => compile(expression))),
);

function evaluate(program: Program | SelectorFailure, device: Value): boolean | SelectorFailure {
  if ('stage' in program) return program;
  const outcome = program.evaluate({ device }, MAX_SELECTOR_COST);
  if (!outcome.ok) return { stage: 'runtime', message: outcome.fault.message.slice(0, MAX_MESSAGE) };
  if (typeof outcome.value === 'boolean') return outcome.value;
  return { stage: 'runtime', message: `CEL result of type ${typeName(outcome.value)} could not be converted to bool` };
}

/** One evaluation has the work limit of a request. Its steps also count for the caller. */
export function selectsDevice(
  release: Release,
  expression: string,
  driver: string,
  device: JsonObject,
): boolean | SelectorFailure {
  const meter = newMeter();
  try {
    return metered(meter, () => evaluate(compilerOf(release)(expression), deviceValue(driver, device)));
  } catch (error) {
    if (!(error instanceof WorkExceeded)) throw error;
    return { stage: 'runtime', message: error.message };
  } finally {
    spend(MAX_STEPS - meter.steps);
  }
}
