/** The two legacy annotations of nodes that hold JSON. Go decodes them with field names in any case. */

import { isObject, type JsonObject, type JsonValue, type KubeObject } from '../api/object.ts';
import { JsonSyntaxError, parseJson } from '../codec/json/json.ts';
import { jsonTypeName } from '../codec/json/type.ts';
import { causes, type StatusCause } from '../status/status.ts';

const PATH = 'metadata.annotations';
const TAINTS = 'scheduler.alpha.kubernetes.io/taints';
const AVOID_PODS = 'scheduler.alpha.kubernetes.io/preferAvoidPods';

type Value = JsonValue | undefined;

function requireType(value: Value, kind: string, target: string): void {
  if (value !== undefined && value !== null && jsonTypeName(value) !== kind)
    throw new JsonSyntaxError(`json: cannot unmarshal ${jsonTypeName(value)} into Go ${target}`);
}

function items(value: Value, target: string): JsonValue[] {
  requireType(value, 'array', target);
  return Array.isArray(value) ? value : [];
}

const lowerCased = (value: Value): JsonObject =>
  Object.fromEntries(Object.entries(isObject(value) ? value : {}).map(([key, item]) => [key.toLowerCase(), item]));

function taintOf(value: JsonValue): JsonObject {
  requireType(value, 'object', 'value of type core.Taint');
  const taint = lowerCased(value);
  for (const field of ['Key', 'Value'])
    requireType(taint[field.toLowerCase()], 'string', `struct field Taint.${field} of type string`);
  return taint;
}

function avoidPodsErrors(value: JsonValue): StatusCause[] {
  requireType(value, 'object', 'value of type v1.AvoidPods');
  const target = 'struct field AvoidPods.preferAvoidPods of type []v1.PreferAvoidPodsEntry';
  return items(lowerCased(value).preferavoidpods, target).flatMap((entry, i) => {
    const at = `${PATH}.${AVOID_PODS}[${i}].PodSignature`;
    const owner = lowerCased(lowerCased(entry).podsignature).podcontroller;
    if (!isObject(owner)) return [causes.required(at)];
    if (lowerCased(owner).controller === true) return [];
    return [causes.invalid(`${at}.PodController.Controller`, false, 'must point to a controller')];
  });
}

/** Unchanged annotations pass: earlier releases stored them unchecked, and such a node must still report its status. */
export function nodeAnnotationErrors(
  node: KubeObject,
  old: KubeObject | undefined,
  taintErrors: (taints: JsonObject[], path: string) => StatusCause[],
): StatusCause[] {
  function check(key: string, path: string, errorsOf: (value: JsonValue) => StatusCause[]): StatusCause[] {
    const json = node.metadata.annotations?.[key];
    if (!json || json === old?.metadata.annotations?.[key]) return [];
    try {
      return errorsOf(parseJson(json).value);
    } catch (error) {
      if (error instanceof JsonSyntaxError) return [causes.invalid(path, key, error.message)];
      throw error;
    }
  }
  return [
    ...check(TAINTS, PATH, (value) =>
      taintErrors(items(value, 'value of type []core.Taint').map(taintOf), `${PATH}.${TAINTS}`),
    ),
    ...check(AVOID_PODS, `${PATH}.AvoidPods`, avoidPodsErrors),
  ];
}
