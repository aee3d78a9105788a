/** Finds the fields of an object that another release lacks or has gated off. */

import type { ApiSettings } from '../../apiserver/config/served-apis.ts';
import { dropGatedFields } from '../../apiserver/resources/gated-fields.ts';
import { removePath, type TablePath, tablePath } from '../../apiserver/resources/paths.ts';
import { deepCopy, isObject, type JsonValue, type KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { type Field, type Message, message, messageName } from '../../machinery/codec/plan.ts';
import type { VersionChange } from './change.ts';

/** Keys and list indexes. */
export type FieldPath = readonly (string | number)[];

export const pathText = (path: FieldPath): string =>
  path.map((step, i) => (typeof step === 'number' ? `[${step}]` : i === 0 ? step : `.${step}`)).join('');

const membersOf = (value: JsonValue | undefined): [string | number, JsonValue | undefined][] =>
  Array.isArray(value) ? [...value.entries()] : isObject(value) ? Object.entries(value) : [];

const memberAt = (value: JsonValue | undefined, step: string | number): JsonValue | undefined =>
  typeof value === 'object' && value !== null && Object.hasOwn(value, step)
    ? (value as Record<string | number, JsonValue>)[step]
    : undefined;

export const valueAt = (object: JsonValue, path: FieldPath): JsonValue | undefined =>
  path.reduce<JsonValue | undefined>(memberAt, object);

export function withoutFields(object: KubeObject, paths: readonly FieldPath[]): KubeObject {
  const copy = deepCopy(object);
  for (const path of paths) {
    const parent = valueAt(copy, path.slice(0, -1));
    if (isObject(parent)) delete parent[path.at(-1)!];
  }
  return copy;
}

const fieldOf = (plan: Message, name: string | number): Field | undefined =>
  plan.fields[plan.positions.get(String(name)) ?? -1];

const planOf = ({ scalar, type, release }: Field): Message | undefined =>
  scalar === undefined ? message(type, release) : undefined;

function* unknownFields(value: JsonValue | undefined, plan: Message, path: FieldPath): Generator<FieldPath> {
  if (plan.custom || !isObject(value)) return;
  for (const [name, member] of membersOf(value)) {
    const field = fieldOf(plan, name);
    if (field === undefined && member !== undefined) yield [...path, name];
    const inner = field && planOf(field);
    if (inner === undefined) continue;
    if (field!.label === 'one') yield* unknownFields(member, inner, [...path, name]);
    else for (const [step, item] of membersOf(member)) yield* unknownFields(item, inner, [...path, name, step]);
  }
}

function* missingFields(before: JsonValue | undefined, after: JsonValue, path: FieldPath): Generator<FieldPath> {
  for (const [step, member] of membersOf(before)) {
    const kept = memberAt(after, step);
    if (kept === undefined && member !== undefined) yield [...path, step];
    else if (typeof kept === 'object') yield* missingFields(member, kept, [...path, step]);
  }
}

const cleared = new WeakMap<Resource, TablePath[]>();

/** What a release clears in new objects, which includes the fields of gates that cannot be enabled. */
function clearedPaths(row: Resource): TablePath[] {
  const isCleared = ([path, value]: [string, unknown]): boolean => value === null && !/^(status|metadata)\b/.test(path);
  if (!cleared.has(row))
    cleared.set(
      row,
      Object.entries(row.strategy.onCreate)
        .filter(isCleared)
        .map(([path]) => tablePath(path)),
    );
  return cleared.get(row)!;
}

function gatedFields(object: KubeObject, row: Resource, settings: ApiSettings): FieldPath[] {
  const kept = deepCopy(object);
  for (const path of clearedPaths(row)) removePath(kept, path);
  dropGatedFields(row, kept, undefined, settings);
  return [...missingFields(object, kept, [])];
}

/** `object` has the version of both rows. A field that is gated off before the change too is not lost by it. */
export function lostFields(
  { from, to }: VersionChange,
  object: KubeObject,
  before: Resource,
  after: Resource,
): FieldPath[] {
  const plan = message(messageName(after.groupVersion, after.kind, after.release)!, after.release);
  const gated = gatedFields(object, after, to);
  const gatedBefore = new Set(gated.length > 0 ? gatedFields(object, before, from).map(pathText) : []);
  const lost = [...unknownFields(object, plan, []), ...gated.filter((path) => !gatedBefore.has(pathText(path)))];
  return [...new Map(lost.map((path) => [pathText(path), path])).values()];
}

/** Whether the kind has a field in some release that it lacks in that of `row`. */
export function lacksFields({ groupVersion, kind, release }: Resource): boolean {
  const seen = new Set<string>();
  const lacks = (name: string): boolean => {
    if (seen.size === seen.add(name).size) return false;
    const own = message(name, release);
    return message(name).fields.some((field) => {
      const kept = fieldOf(own, field.name);
      return kept === undefined || (kept.scalar === undefined && lacks(kept.type));
    });
  };
  return lacks(messageName(groupVersion, kind, release)!);
}
