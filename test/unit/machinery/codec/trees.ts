/** Random trees of the API's messages. */
import * as fc from 'fast-check';
import type { JsonObject, JsonValue } from '../../../../src/machinery/api/object.ts';
import { type Field, type Message, message } from '../../../../src/machinery/codec/plan.ts';

const text = fc.string({ unit: fc.constantFrom('a', 'b', 'é', '\u{1f600}', '_'), maxLength: 60 });
const key = fc.string({ unit: fc.constantFrom('a', 'b', 'c', '_'), maxLength: 4 });
const moment = fc.integer({ min: 0, max: 4e9 }).map((s) => new Date(s * 1000).toISOString().slice(0, 19));
const raw = fc.dictionary(key, fc.oneof(fc.integer(), fc.boolean(), text)) as fc.Arbitrary<JsonValue>;
const SCALARS: Record<string, fc.Arbitrary<JsonValue>> = {
  string: text,
  bool: fc.boolean(),
  int32: fc.integer(),
  int64: fc
    .oneof(fc.integer(), fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }))
    .map((n) => (Number.isSafeInteger(Number(n)) ? Number(n) : n)),
  double: fc.double({ noNaN: true, noDefaultInfinity: true }).map((n) => n + 0),
  bytes: fc.uint8Array({ maxLength: 9 }).map((b) => btoa(String.fromCharCode(...b))),
};
const CUSTOMS: Record<string, fc.Arbitrary<JsonValue>> = {
  Time: moment.map((t) => `${t}Z`),
  MicroTime: fc
    .tuple(moment, fc.integer({ min: 0, max: 999999 }))
    .map(([t, u]) => `${t}.${String(u).padStart(6, '0')}Z`),
  Quantity: fc
    .tuple(fc.integer({ min: -99999, max: 99999 }), fc.constantFrom('', 'm', 'Ki', 'Gi', 'M'))
    .map(([n, s]) => `${n}${s}`),
  IntOrString: fc.oneof(fc.integer(), text),
  RawExtension: raw,
  FieldsV1: raw,
  JSON: fc.oneof(raw, fc.integer(), text),
  JSONSchemaPropsOrBool: fc.boolean(),
  JSONSchemaPropsOrArray: fc.constant([{ type: 'string' }]),
  JSONSchemaPropsOrStringArray: fc.array(text, { minLength: 1, maxLength: 2 }),
};

export function treeOf(plan: Message, depth: number): fc.Arbitrary<JsonValue> {
  const custom = CUSTOMS[plan.goName];
  if (plan.custom) return custom ?? fc.constant(null);
  const [only] = plan.wire;
  // The wire has no empty list, only none.
  if (plan.wraps && only !== undefined) return fc.option(fc.array(elementOf(only, 0), { minLength: 1, maxLength: 2 }));
  const fields = plan.fields.filter(
    (f) => f.number > 0 && (f.scalar !== undefined || depth > 0 || message(f.type).custom),
  );
  return fc.record(Object.fromEntries(fields.map((f) => [f.name, fieldOf(f, depth, plan)])), {
    requiredKeys: [],
  }) as fc.Arbitrary<JsonObject>;
}

function elementOf(f: Field, depth: number): fc.Arbitrary<JsonValue> {
  return f.scalar === undefined ? treeOf(message(f.type), depth - 1) : (SCALARS[f.scalar] as fc.Arbitrary<JsonValue>);
}

function fieldOf(f: Field, depth: number, owner: Message): fc.Arbitrary<JsonValue> {
  const element = elementOf(f, depth);
  // JSON storage tells an empty list from none, the wire does not.
  if (f.label === 'list') return fc.array(element, { minLength: owner.keepsEmpty && f.always ? 1 : 0, maxLength: 2 });
  return f.label === 'map' ? (fc.dictionary(key, element, { maxKeys: 3 }) as fc.Arbitrary<JsonValue>) : element;
}
