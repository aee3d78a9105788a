import table from '#tables/internal-types';
import changes from '#tables/internal-types.changes';
import { currentRelease } from '../api/features.ts';
import { size } from '../api/fields.ts';
import { isObject, type JsonObject, type JsonValue, omitEmpty } from '../api/object.ts';
import { releaseTable } from '../api/table-changes.ts';
import { goJson } from '../status/status.ts';
import { unifiedDiff } from './unified-diff.ts';

/**
 * Upstream's internal types, whose values some messages show: Go's names of all fields in their order (with the key in the
 * API where it is another), and what stands for nothing there. `[T]` is null or of type T, `{ is: T }` always of type T.
 */
const typesOf = releaseTable<Readonly<Record<string, Readonly<Record<string, JsonValue>>>>>(table, changes);

/** The name of a field in the API: `SELinuxOptions` is `seLinuxOptions`. */
/** Every item shows all of its fields, which can make the text many times as long. Larger values are not expanded. */
const MAX_EXPANDED = 64 << 10;

const isLarge = (value: JsonValue): boolean => goJson(value).length > MAX_EXPANDED;

const keyOf = (name: string) => name.replace(/^([A-Z]+(?=[A-Z][a-z]|$)|[A-Z])/, (start) => start.toLowerCase());

/** Parts of a pod's spec that the internal type keeps in its security context. */
const SHARED = ['hostNetwork', 'hostPID', 'hostIPC', 'shareProcessNamespace', 'hostUsers'];

function podSpec(spec: JsonObject): JsonObject {
  const shared = Object.fromEntries(SHARED.flatMap((key) => (spec[key] === undefined ? [] : [[key, spec[key]]])));
  const context = isObject(spec.securityContext) ? spec.securityContext : {};
  return { ...spec, securityContext: { ...context, ...shared } };
}

function field(form: JsonValue, value: JsonValue | undefined): JsonValue {
  const isNothing = value === undefined || value === null;
  if (Array.isArray(form)) return isNothing ? null : expanded(String(form[0]), value);
  if (isObject(form)) return expanded(String(form.is), value ?? {});
  if (isNothing) return form;
  // an internal type shows what is empty
  return isObject(value) && size(value) === 0 ? {} : Array.isArray(value) && value.length === 0 ? [] : value;
}

/** A value, or each of a list, as Go marshals upstream's internal type of that name. */
export function structure(type: string, value: JsonValue | undefined): JsonValue {
  return value !== undefined && isLarge(value) ? value : expanded(type, value);
}

function expanded(type: string, value: JsonValue | undefined): JsonValue {
  if (Array.isArray(value)) return value.map((one) => expanded(type, one));
  if (!isObject(value)) return null;
  const object = type === 'PodSpec' ? podSpec(value) : value;
  const out: JsonObject = {};
  for (const [name, form] of Object.entries(typesOf(currentRelease())[type]!)) {
    const [go = '', key = keyOf(go)] = name.split(':');
    if (name !== 'metadata') out[go] = field(form, object[key]);
    else if (isObject(object.metadata)) Object.assign(out, object.metadata);
  }
  return out;
}

/** How two values of an internal type differ, as messages of upstream show it. */
export function structureDiff(type: string, before: JsonValue, after: JsonValue): string {
  if (isLarge(before) || isLarge(after)) return '(too large to show the difference)';
  const [old, now] = [before, after].map((value) => goJson(omitEmpty(structure(type, value)), 1));
  return unifiedDiff(old!, now!);
}
