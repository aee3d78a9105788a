import { size } from '../api/fields.ts';
import {
  EmptyList,
  isObject,
  type JsonObject,
  type JsonValue,
  type KubeObject,
  mapSharing,
  membersInOrder,
  omitEmpty,
  setKey,
} from '../api/object.ts';
import type { Release } from '../api/releases.ts';
import { type Field, type Message, message, messageName } from './plan.ts';

/**
 * The same object as storage gives it back: with the fields of a built-in kind in Go's order, maps sorted and empty
 * lists and maps gone, so that equal objects have equal bytes. Other kinds are given back as they are. The result shares
 * the parts that are in that form already. With `release`, the fields that it lacks are gone too.
 */
export function arrange(object: KubeObject, release?: Release): KubeObject {
  const name = messageName(object.apiVersion ?? '', object.kind ?? '', release);
  return name === undefined ? object : (arrangeStruct(message(name, release), object) as KubeObject);
}

/** Visits the members that are present, since most types have many more fields than that. */
function arrangeStruct(plan: Message, value: JsonObject): JsonObject {
  let members: (JsonValue | undefined)[] | undefined;
  let previous = -1;
  for (const key in value) {
    const position = plan.positions.get(key);
    const member = value[key];
    const next =
      position === undefined || member === undefined ? undefined : arrangeMember(plan, plan.fields[position]!, member);
    if (members === undefined && next !== undefined && next === member && position! > previous) {
      previous = position!;
      continue;
    }
    members ??= membersBefore(plan, value, key);
    if (next !== undefined) members[position!] = next;
  }
  if (members === undefined) return value;
  const out: JsonObject = {};
  for (let i = 0; i < members.length; i++) if (members[i] !== undefined) out[plan.fields[i]!.name] = members[i];
  return out;
}

/** By position. They must all be fields. */
function membersBefore(plan: Message, value: JsonObject, end: string): (JsonValue | undefined)[] {
  const members: (JsonValue | undefined)[] = new Array(plan.fields.length);
  for (const key in value) {
    if (key === end) break;
    members[plan.positions.get(key)!] = value[key];
  }
  return members;
}

function arrangeMember(plan: Message, f: Field, member: JsonValue): JsonValue | undefined {
  if (f.label === 'one' || size(member) > 0) return arrangeField(f, member);
  if (!f.always) return undefined;
  return plan.keepsEmpty ? arrangeField(f, member) : null;
}

function arrangeField(f: Field, value: JsonValue): JsonValue {
  if (typeof value !== 'object' || value === null) return value;
  if (f.label === 'map') {
    const map = value as JsonObject;
    if (f.scalar !== undefined) return membersInOrder(map);
    // `Object.entries` would allocate an array for each member.
    const out: JsonObject = {};
    for (const key of Object.keys(map).sort()) setKey(out, key, arrangeElement(f, map[key] as JsonValue));
    return out;
  }
  if (f.scalar !== undefined) return value;
  if (!Array.isArray(value)) return arrangeElement(f, value);
  return mapSharing(value instanceof EmptyList ? [...value] : value, (item) => arrangeElement(f, item));
}

function arrangeElement(f: Field, value: JsonValue): JsonValue {
  const plan = message(f.type, f.release);
  if (plan.goName === 'FieldsV1') return value; // Large, and never decoded by type.
  return plan.custom || plan.wraps || !isObject(value) ? omitEmpty(value) : arrangeStruct(plan, value);
}
