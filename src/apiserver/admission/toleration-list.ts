/** Reads a JSON list of tolerations as Go's `encoding/json` does: names ignore case, and types are checked. */

import { isObject, type JsonObject, type JsonValue } from '../../machinery/api/object.ts';
import { JsonSyntaxError, parseJson } from '../../machinery/codec/json/json.ts';
import { jsonTypeName } from '../../machinery/codec/json/type.ts';
import { plainError, type StatusError } from '../../machinery/status/status.ts';

const FIELDS = [
  ['key', 'string'],
  ['operator', 'v1.TolerationOperator'],
  ['value', 'string'],
  ['effect', 'v1.TaintEffect'],
  ['tolerationSeconds', 'int64'],
] as const;

function mismatch(value: JsonValue, target: string, type: string): StatusError {
  return plainError(`json: cannot unmarshal ${jsonTypeName(value)} into Go ${target} of type ${type}`);
}

function readToleration(item: JsonValue): JsonObject {
  if (item === null) return {};
  if (!isObject(item)) throw mismatch(item, 'value', 'v1.Toleration');
  const toleration: JsonObject = {};
  for (const [key, value = null] of Object.entries(item)) {
    const field = FIELDS.find(([name]) => name.toLowerCase() === key.toLowerCase());
    if (field === undefined || value === null) continue;
    const [name, type] = field;
    const fits = type === 'int64' ? Number.isInteger(value) || typeof value === 'bigint' : typeof value === 'string';
    if (!fits) throw mismatch(value, `struct field Toleration.${name}`, type);
    if (value !== '') toleration[name] = value;
  }
  return toleration;
}

/** Throws 500 for anything else: an allow list that cannot be read must not pass for an empty one. */
export function readTolerations(json: string): JsonObject[] {
  try {
    const list = json === '' ? [] : (parseJson(json).value ?? []);
    if (!Array.isArray(list)) throw mismatch(list, 'value', '[]v1.Toleration');
    return list.map(readToleration);
  } catch (error) {
    throw error instanceof JsonSyntaxError ? plainError(error.message) : error;
  }
}
