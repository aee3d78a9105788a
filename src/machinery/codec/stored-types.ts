/**
 * Checks that a tree has the JSON types that readers of a stored object rely on. Unlike the decoder of requests it has no
 * limits, builds nothing, and accepts every value that the server may have written itself.
 */
import { isObject, type JsonValue } from '../api/object.ts';
import { isStoredTime, parseTime } from '../api/time.ts';
import { readers, schemaUnions } from './custom.ts';
import { canonicalBase64, DecodeError } from './decoder.ts';
import { type Field, type Message, message, type Scalar, zeroElement } from './plan.ts';

const MAX_SHOWN_KEY = 100;
const MAX_SHOWN_STEPS = 20;

interface Place {
  parent: Place | undefined;
  key: string | number;
  depth: number;
}

interface Struct {
  plan: Message;
  value: JsonValue;
  place: Place | undefined;
}

/** Arithmetic can leave a field's range, as when a deletion raises the highest generation. */
const isInteger = (value: JsonValue): boolean =>
  (typeof value === 'bigint' || Number.isInteger(value)) && Math.abs(Number(value)) < 2 ** 64;

function succeeds(read: () => unknown): boolean {
  try {
    read();
    return true;
  } catch {
    return false;
  }
}

const SCALARS: Readonly<Record<Scalar, (value: JsonValue) => boolean>> = {
  string: (value) => typeof value === 'string',
  bool: (value) => typeof value === 'boolean',
  bytes: (value) => typeof value === 'string' && succeeds(() => canonicalBase64(value)),
  double: (value) => typeof value === 'bigint' || Number.isFinite(value),
  int32: isInteger,
  int64: isInteger,
};

/** A request's value is stored in its canonical form. This one is stored as it is, so readers must be able to parse it. */
function isCustomValue({ name, goName }: Message, value: JsonValue): boolean {
  if (typeof value === 'string' && goName.endsWith('Time')) {
    if (isStoredTime(value)) return true;
    if (Number.isNaN(parseTime(value))) return false;
  }
  if (typeof value === 'string' && goName === 'Quantity' && value !== value.trim()) return false;
  return succeeds(() => readers.get(name)!(value, () => String(value)));
}

const below = (parent: Place | undefined, key: string | number): Place => ({
  parent,
  key,
  depth: (parent?.depth ?? 0) + 1,
});

function wrongType(value: JsonValue, place: Place | undefined, wanted: string): never {
  const steps: string[] = [];
  for (let at = place; at !== undefined; at = at.parent) steps.push(String(at.key).slice(0, MAX_SHOWN_KEY));
  const path = JSON.stringify(steps.reverse().slice(0, MAX_SHOWN_STEPS).join('.'));
  const type = value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value;
  throw new DecodeError(`cannot unmarshal ${type} into field ${path} of type ${wanted}`);
}

/** Returns the depth of the deepest struct. Does not recurse. Throws {@link DecodeError}. */
export function checkStoredTypes(root: Message, tree: JsonValue): number {
  const pending: Struct[] = [{ plan: root, value: tree, place: undefined }];
  let depth = 0;
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    const { plan, value, place } = next;
    if (!isObject(value)) wrongType(value, place, plan.goType);
    depth = Math.max(depth, place?.depth ?? 0);
    for (const [key, member] of Object.entries(value)) {
      const field = plan.fields[plan.positions.get(key) ?? -1];
      if (field !== undefined && member != null) checkField(field, member, below(place, key), pending);
    }
  }
  return depth;
}

function checkField(field: Field, value: JsonValue, place: Place, pending: Struct[]): void {
  if (field.label === 'one') {
    checkElement(field, value, place, pending);
    return;
  }
  if (field.label === 'list' ? !Array.isArray(value) : !isObject(value)) wrongType(value, place, field.label);
  for (const key of Array.isArray(value) ? value.keys() : Object.keys(value as object)) {
    const item = (value as Record<string | number, JsonValue>)[key]!;
    if (item !== null || zeroElement(field) !== null) checkElement(field, item, below(place, key), pending);
  }
}

function checkElement(field: Field, value: JsonValue, place: Place, pending: Struct[]): void {
  if (field.scalar !== undefined) {
    if (!SCALARS[field.scalar](value)) wrongType(value, place, field.scalar);
    return;
  }
  const plan = message(field.type);
  const union = schemaUnions.get(field.type);
  if (union !== undefined) {
    const form = union.alternative(value) ?? wrongType(value, place, plan.goType);
    const schemas = form === 'schemas' ? (value as JsonValue[]) : form === 'schema' ? [value] : [];
    for (const schema of schemas) pending.push({ plan: message(union.schema), value: schema, place });
  } else if (plan.custom) {
    if (!isCustomValue(plan, value)) wrongType(value, place, plan.goType);
  } else if (plan.wraps) checkField(plan.wire[0]!, value, place, pending);
  else pending.push({ plan, value, place });
}
