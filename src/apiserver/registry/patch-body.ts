/** Parses the body of a patch. Upstream's errors depend on the patch type, the field validation and the release. */

import { type Features, isEnabled } from '../../machinery/api/features.ts';
import { isObject, type JsonValue } from '../../machinery/api/object.ts';
import { bodyName } from '../../machinery/apply/server-side-apply.ts';
import { JsonSyntaxError, type ParsedValue, parseJson } from '../../machinery/codec/json/json.ts';
import { jsonTypeName } from '../../machinery/codec/json/type.ts';
import { refuseOverflow } from '../../machinery/codec/typed.ts';
import { parseYaml } from '../../machinery/codec/yaml/yaml.ts';
import { badRequest } from '../../machinery/status/status.ts';
import type { WriteOptions } from '../request/options.ts';

const DECODING = 'error decoding patch: ';
const INVALID_MERGE = 'Invalid JSON Patch';

/** Throws 400 with what `describe` makes of the parser's error. */
function parse(read: () => ParsedValue, describe: (error: Error) => string, target?: string): ParsedValue {
  try {
    const parsed = read();
    refuseOverflow(parsed, target);
    return parsed;
  } catch (error) {
    throw error instanceof Error ? badRequest(describe(error)) : error;
  }
}

/** Throws 400 for malformed JSON, if the release checks that before it reads the object. */
export function checkSyntaxEarly(bytes: Uint8Array, features: Features | undefined): void {
  if (!isEnabled(features, 'EarlyPatchSyntaxCheck')) return;
  try {
    parseJson(bytes);
  } catch (error) {
    // A well-formed patch that exceeds a limit is reported when it is applied.
    if (error instanceof JsonSyntaxError) throw badRequest('invalid JSON patch');
  }
}

export function parseJsonPatch(bytes: Uint8Array, { fieldValidation }: WriteOptions): ParsedValue {
  const prefix = fieldValidation === 'Ignore' ? '' : DECODING;
  const parsed = parse(
    () => parseJson(bytes),
    ({ message }) => `${prefix}${message}`,
    'struct field jsonPatchOp.value',
  );
  if (fieldValidation === 'Ignore') requireOperations(parsed.value);
  return parsed;
}

/** Without field validation, upstream's patch library is the first to decode the patch. */
function requireOperations(patch: JsonValue): void {
  const cannot = (value: JsonValue, type: string) =>
    badRequest(`json: cannot unmarshal ${jsonTypeName(value)} into Go value of type jsonpatch.${type}`);
  if (patch === null) return;
  if (!Array.isArray(patch)) throw cannot(patch, 'Patch');
  for (const operation of patch) if (operation !== null && !isObject(operation)) throw cannot(operation, 'Operation');
}

export function parseMergePatch(bytes: Uint8Array, { fieldValidation }: WriteOptions): ParsedValue {
  const isLenient = fieldValidation === 'Ignore';
  const parsed = parse(
    () => parseJson(bytes),
    (error) => (isLenient && error instanceof JsonSyntaxError ? INVALID_MERGE : `${DECODING}${error.message}`),
  );
  if (isLenient && typeof parsed.value !== 'object') throw badRequest(INVALID_MERGE);
  return parsed;
}

export const parseStrategicPatch = (bytes: Uint8Array): ParsedValue =>
  parse(
    () => parseJson(bytes),
    ({ message }) => message,
  );

/** The early check passes what looks like JSON without parsing it. */
const looksLikeJson = (bytes: Uint8Array): boolean => bytes.find((byte) => byte > 0x20) === 0x7b;

export function parseApplyPatch(bytes: Uint8Array, features: Features | undefined): ParsedValue {
  const describe = ({ message }: Error): string =>
    isEnabled(features, 'EarlyPatchSyntaxCheck') && !looksLikeJson(bytes)
      ? `error encoding patch: ${message}`
      : `error decoding ${bodyName(features)}: error converting YAML to JSON: ${message}`;
  return parse(() => parseYaml(bytes), describe);
}
