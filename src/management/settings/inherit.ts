/** Merges a clone's own settings into those that it has inherited. */

import { pluginNames } from '../../apiserver/config/admission/order.ts';
import { runtimeConfigError, WILDCARDS } from '../../apiserver/config/runtime-config.ts';
import { type Gate, gateSpecs } from '../../machinery/api/features.ts';
import { at, mapOf, texts } from '../../machinery/api/fields.ts';
import { isObject, type JsonObject, type JsonValue } from '../../machinery/api/object.ts';
import { RELEASES, type Release } from '../../machinery/api/releases.ts';

type Settings = Record<string, unknown>;

/** A connection describes one server, and paths for anonymous requests are invalid once those are off. */
const isAtomic = (name: string, own: JsonObject): boolean =>
  name === 'connection' || (name === 'anonymous' && own.enabled !== true);

function mergeValue(name: string, inherited: JsonValue | undefined, own: JsonValue): JsonValue {
  if (!isObject(inherited) || !isObject(own) || isAtomic(name, own)) return own;
  const merged = Object.entries(own).map(([key, value]) => [key, mergeValue(key, at(inherited, key), value!)]);
  return { ...inherited, ...Object.fromEntries(merged) };
}

function mergePlugins(inherited: JsonObject, own: JsonObject, release: Release): JsonObject {
  const unnamed = new Set<string>(pluginNames(release));
  for (const name of [...texts(own.enable), ...texts(own.disable)]) unnamed.delete(name);
  const merged = { ...own };
  for (const list of ['enable', 'disable']) {
    const kept = texts(inherited[list]).filter((name) => unnamed.has(name));
    if (kept.length > 0) merged[list] = [...kept, ...texts(own[list])];
  }
  return merged;
}

function hasGate(release: Release, name: string, value: unknown): boolean {
  const spec = gateSpecs(release).get(name as Gate);
  if (spec !== undefined) return !spec.locked || spec.default === value;
  return !RELEASES.some((other) => gateSpecs(other).has(name as Gate));
}

/** No value removes an inherited entry, so these give way to the clone's own field. */
function isObsolete(field: string, [key, value]: [string, unknown], own: JsonObject, release: Release): boolean {
  if (field === 'featureGates') return !hasGate(release, key, value);
  if (field === 'runtimeConfig') {
    const isValid = (each: Release): boolean => runtimeConfigError({ [key]: value === true }, each) === undefined;
    return !WILDCARDS.has(key) && !isValid(release) && RELEASES.some(isValid);
  }
  return (
    field === 'auditLogOptions' && key === 'truncate' && at(own, 'flags', 'audit-log-truncate-enabled') === 'false'
  );
}

/**
 * The top-level fields of `own`, each with what it leaves out filled in. Maps merge by key and admission plugins by name;
 * any other list is one value. Merging the result again changes nothing.
 */
export function withInherited(inherited: Settings | undefined, own: Settings, release: Release): Settings {
  const merge = (field: string, value: JsonValue): JsonValue => {
    const base = mapOf(at(inherited as JsonObject, field));
    if (field === 'admissionPlugins' && isObject(value)) return mergePlugins(base, value, release);
    const kept = Object.entries(base).filter((entry) => !isObsolete(field, entry, own as JsonObject, release));
    return mergeValue(field, Object.fromEntries(kept), value);
  };
  return Object.fromEntries(Object.entries(own).map(([field, value]) => [field, merge(field, value as JsonValue)]));
}
