import { size } from '../api/fields.ts';
import {
  isObject,
  type JsonObject,
  type JsonValue,
  type KubeObject,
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
  const members: (JsonValue | undefined)[] = new Array(plan.fields.length);
  let same = true;
  let previous = -1;
  for (const key in value) {
    const position = plan.positions.get(key);
    const member = value[key];
    if (position === undefined || member === undefined) {
      same = false;
      continue;
    }
    members[position] = arrangeMember(plan, plan.fields[position]!, member);
    same &&= position > previous && members[position] === member;
    previous = position;
  }
  if (same) return value;
  const out: JsonObject = {};
  for (let i = 0; i < members.length; i++) if (members[i] !== undefined) out[plan.fields[i]!.name] = members[i];
  return out;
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
  return Array.isArray(value) ? value.map((item) => arrangeElement(f, item)) : arrangeElement(f, value);
}

function arrangeElement(f: Field, value: JsonValue): JsonValue {
  const plan = message(f.type, f.release);
  if (plan.goName === 'FieldsV1') return value; // Large, and never decoded by type.
  return plan.custom || plan.wraps || !isObject(value) ? omitEmpty(value) : arrangeStruct(plan, value);
}
