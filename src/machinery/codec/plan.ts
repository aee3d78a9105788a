/**
 * The Go types behind the API as the codecs see them, compiled lazily from the table of wire messages: one plan for
 * each message says how a value looks in JSON (names, order, what is always written) and on the wire. Requests are
 * decoded with the plans of the cluster's release. Storage uses those without a release, which know every field.
 */

import type { JsonObject, JsonValue } from '../api/object.ts';
import type { Release } from '../api/releases.ts';
import { definition, definitionName } from '../api/schema.ts';
import { isCustom, RAW_EXTENSION } from './custom.ts';
import type { ValueBudget } from './limits.ts';
import { hasWireMessage, type RawField, type RawMessage, wireMessage } from './protobuf/wire-table.ts';

export type Scalar = 'string' | 'bool' | 'int32' | 'int64' | 'double' | 'bytes';

/** One field of a message. */
export interface Field {
  /** JSON name. */
  readonly name: string;
  /** Wire number; 0 for kind and apiVersion, which travel in the envelope. */
  readonly number: number;
  readonly label: 'one' | 'list' | 'map';
  /** Type of the value, or of the elements of a list or map; undefined: a message. */
  readonly scalar: Scalar | undefined;
  /** Wire name of the message, for fields without a scalar. */
  readonly type: string;
  /** Absent and zero differ. */
  readonly pointer: boolean;
  /** JSON shows the field even when it is empty. */
  readonly always: boolean;
  /** The JSON object has the fields of this message in place. */
  readonly inline: boolean;
  /** A resource list: quantities are rounded up to thousandths. */
  readonly resources: boolean;
  /** Go's name of the field's type, where it has one of its own: `v1.ServiceType`, `[]v1.IPFamily`. */
  readonly goType: string | undefined;
  /** Go names of the embedded structs around the field, each with a dot, as Go's error messages have them. */
  readonly embedded: string;
  /** That of its message, and of the message that `type` names. */
  readonly release: Release | undefined;
}

/** A compiled message. */
export interface Message {
  readonly name: string;
  /** `v1.Pod`. */
  readonly goType: string;
  /** `Pod`. */
  readonly goName: string;
  /** In wire order, inline fields as one. */
  readonly wire: readonly Field[];
  /** In JSON order, inline fields spread. */
  readonly fields: readonly Field[];
  /** Position in `fields` by JSON name. */
  readonly positions: ReadonlyMap<string, number>;
  /** Position in `fields` of each wire field, or of the first field of an inline one. */
  readonly wirePositions: readonly number[];
  /** A JSON form of its own: a quantity, a time, raw JSON … */
  readonly custom: boolean;
  /** The JSON form is a bare list of the message's only field. */
  readonly wraps: boolean;
  /** Stored as JSON upstream, where empty lists stay lists; protobuf turns them into nothing. */
  readonly keepsEmpty: boolean;
}

const SCALARS: ReadonlySet<string> = new Set(['string', 'bool', 'int32', 'int64', 'double', 'bytes']);
const LABELS = { repeated: 'list', map: 'map' } as const;
const QUANTITY = 'k8s.io.apimachinery.pkg.api.resource.Quantity';
const META = 'k8s.io.apimachinery.pkg.apis.meta.v1.';
/** Packages of kinds that no published schema names. */
const PACKAGES: ReadonlyMap<string, string> = new Map([
  ['v1', 'k8s.io.api.core.v1.'],
  ['meta.k8s.io/v1', META],
  ['meta.k8s.io/v1beta1', 'k8s.io.apimachinery.pkg.apis.meta.v1beta1.'],
  ['admission.k8s.io/v1', 'k8s.io.api.admission.v1.'],
  ['apidiscovery.k8s.io/v2', 'k8s.io.api.apidiscovery.v2.'],
]);

/** Isolate cache, constant once built: compiled messages by release and wire name. */
const compiled = new Map<Release | undefined, Map<string, Message>>();

/** The compiled message of that wire name. Throws a TypeError for an unknown one. */
export function message(name: string, release?: Release): Message {
  let plan = compiled.get(release)?.get(name);
  if (plan === undefined) {
    plan = compile(name, release);
    compiled.set(release, (compiled.get(release) ?? new Map<string, Message>()).set(name, plan));
  }
  return plan;
}

/** Wire name of the message behind a kind, if the kind has one. */
export function messageName(groupVersion: string, kind: string, release?: Release): string | undefined {
  // Only the list has a message of its own in v1beta1.
  if (groupVersion === 'meta.k8s.io/v1beta1' && kind === 'PartialObjectMetadata') return `${META}${kind}`;
  const published = definitionName(groupVersion, kind, release);
  // of the core types that are not published only the options of connections are kinds
  if (published === undefined && groupVersion === 'v1' && !kind.endsWith('Options')) return undefined;
  const name = published === undefined ? `${PACKAGES.get(groupVersion)}${kind}` : wireName(published);
  return hasWireMessage(name, release) ? name : undefined;
}

/** Isolate cache, constant once filled: answers of {@link keepsRawJson}. */
const raw = new Map<string, boolean>();

/** Whether objects of a kind may hold raw JSON, which is given back as it was written. */
export function keepsRawJson(groupVersion: string, kind: string): boolean {
  const key = `${groupVersion} ${kind}`;
  const known = raw.get(key);
  if (known !== undefined) return known;
  const name = messageName(groupVersion, kind);
  const found = name !== undefined && reaches(name, RAW_EXTENSION, new Set());
  raw.set(key, found);
  return found;
}

function reaches(name: string, wanted: string, seen: Set<string>): boolean {
  if (name === wanted) return true;
  if (seen.has(name) || !hasWireMessage(name)) return false;
  seen.add(name);
  return wireMessage(name)!.fields.some((f) => reaches(f.type, wanted, seen));
}

/** Isolate cache, constant once filled: answers of {@link wireName}. */
const wireNames = new Map<string, string>();

/** `io.k8s.api.core.v1.Pod` → `k8s.io.api.core.v1.Pod`. */
function wireName(published: string): string {
  const known = wireNames.get(published);
  if (known !== undefined) return known;
  const name = `k8s.io${published.slice('io.k8s'.length)}`.replaceAll('-', '_');
  wireNames.set(published, name);
  return name;
}

function schemaName(wire: string): string {
  return `io.k8s${wire.slice('k8s.io'.length)}`.replaceAll('_', '-');
}

function compile(name: string, release: Release | undefined): Message {
  const raw = wireMessage(name, release);
  if (raw === undefined) throw new TypeError(`no message ${name}`);
  const dot = name.lastIndexOf('.');
  const goName = name.slice(dot + 1);
  const core = name.startsWith('k8s.io.api.core.v1.');
  const goType = `${last(name.slice(0, dot))}.${goName}`;
  const wire = raw.fields.map((f) =>
    field(f, core, raw.wraps === undefined ? raw.goTypes[f.json ?? f.name] : goType, release),
  );
  const fields: Field[] = hasTypeMeta(name, raw) ? [typeMeta('kind'), typeMeta('apiVersion')] : [];
  const wirePositions: number[] = new Array(wire.length);
  for (const index of jsonOrder(raw.order, wire)) {
    const f = wire[index] as Field;
    wirePositions[index] = fields.length;
    if (!f.inline) fields.push(f);
    else
      fields.push(
        ...message(f.type, f.release).fields.map((inner) => ({
          ...inner,
          embedded: `${last(f.type)}.${inner.embedded}`,
        })),
      );
  }
  return {
    name,
    goType,
    goName,
    wire,
    fields,
    positions: new Map(fields.map((f, i) => [f.name, i])),
    wirePositions,
    custom: isCustom(name),
    wraps: raw.wraps !== undefined,
    keepsEmpty: name.startsWith('k8s.io.apiextensions_apiserver.') || name.startsWith('k8s.io.kube_aggregator.'),
  };
}

/** Indexes of wire fields in the order in which Go writes them as JSON. */
function jsonOrder(numbers: readonly number[] | undefined, wire: readonly Field[]): number[] {
  return numbers === undefined
    ? wire.map((_, i) => i)
    : numbers.map((number) => wire.findIndex((f) => f.number === number));
}

function field(raw: RawField, core: boolean, named: string | undefined, release: Release | undefined): Field {
  const scalar = SCALARS.has(raw.type) ? (raw.type as Scalar) : undefined;
  return {
    name: raw.json ?? raw.name,
    number: raw.number,
    label: raw.label === undefined ? 'one' : LABELS[raw.label],
    scalar,
    type: raw.type,
    pointer: raw.pointer ?? false,
    always: raw.always ?? false,
    inline: raw.inline ?? false,
    resources: core && raw.label === 'map' && raw.type === QUANTITY,
    goType: named,
    embedded: '',
    release,
  };
}

function typeMeta(name: string): Field {
  return {
    name,
    number: 0,
    label: 'one',
    scalar: 'string',
    type: 'string',
    pointer: false,
    always: false,
    inline: false,
    resources: false,
    goType: undefined,
    embedded: 'TypeMeta.',
    release: undefined,
  };
}

/** Go's TypeMeta has no wire fields: a published kind and apiVersion that the message lacks give it away. */
function hasTypeMeta(name: string, raw: RawMessage): boolean {
  if (raw.fields.some((f) => f.name === 'kind' || f.name === 'apiVersion')) return false;
  const properties = definition(schemaName(name))?.properties;
  if (properties !== undefined) return Object.hasOwn(properties, 'kind') && Object.hasOwn(properties, 'apiVersion');
  return (
    raw.fields.some((f) => f.type === `${META}ObjectMeta` || f.type === `${META}ListMeta`) ||
    name.endsWith('.AdmissionReview')
  );
}

function last(path: string): string {
  return path.slice(path.lastIndexOf('.') + 1);
}

/** Go's name of a field's type, or of its elements' type. */
export function goType(f: Field, element = false): string {
  const whole = !element || f.label === 'one';
  const named = whole ? f.goType : /^(?:\[\]|map\[[^\]]*\])(.+)$/.exec(f.goType ?? '')?.[1];
  if (named !== undefined) return named;
  const base =
    f.scalar === undefined
      ? message(f.type, f.release).goType
      : ({ bytes: '[]uint8', double: 'float64' }[f.scalar as string] ?? f.scalar);
  if (element || f.label === 'one') return base;
  return f.label === 'list' ? `[]${base}` : `map[string]${base}`;
}

/**
 * Builds the JSON object of a message from its values by position in `fields`; what is always written and absent
 * gets its zero, which counts against `budget`.
 */
export function assemble(plan: Message, values: readonly (JsonValue | undefined)[], budget?: ValueBudget): JsonObject {
  const out: JsonObject = {};
  const { fields } = plan;
  for (let i = 0; i < fields.length; i++) {
    const f = fields[i] as Field;
    const value = values[i];
    if (value !== undefined) out[f.name] = value;
    else if (f.always) out[f.name] = zero(f, budget);
  }
  return out;
}

const SCALAR_ZEROES: Record<Scalar, JsonValue> = { string: '', bool: false, int32: 0, int64: 0, double: 0, bytes: '' };
const CUSTOM_ZEROES: ReadonlyMap<string, JsonValue> = new Map<string, JsonValue>([
  [QUANTITY, '0'],
  ['k8s.io.apimachinery.pkg.util.intstr.IntOrString', 0],
]);

/** JSON of a field's Go zero value. */
function zero(f: Field, budget?: ValueBudget): JsonValue {
  budget?.spend();
  if (f.pointer || f.label !== 'one' || f.scalar === 'bytes') return null;
  return zeroElement(f, budget);
}

/** JSON of the zero value of a field's element type. */
export function zeroElement(f: Field, budget?: ValueBudget): JsonValue {
  if (f.scalar !== undefined) return SCALAR_ZEROES[f.scalar];
  const plan = message(f.type, f.release);
  if (plan.custom) return CUSTOM_ZEROES.get(f.type) ?? null;
  return plan.wraps ? null : assemble(plan, [], budget);
}
