import { isNumeric } from '../../util/go-numbers.ts';
import { hasMatch } from '../../util/user-regex.ts';
import { spend } from '../../util/work-meter.ts';
import { isObject, type JsonObject, type JsonValue } from '../api/object.ts';
import { sizeOf } from '../cel/values.ts';
import { isFloatAt } from '../codec/json/floats.ts';
import { stringifyJson } from '../codec/json/json.ts';
import { hasFormat } from '../meta/formats.ts';
import type { Structural } from '../meta/structural.ts';
import { meteredEqual } from '../meta/tree-size.ts';
import { MAX_CAUSES } from '../status/cause-limit.ts';
import { quote, type StatusCause, shownNumber } from '../status/status.ts';
import { causes, counted } from './causes.ts';
import { isTypeMeta, isUnchanged, oldItems } from './correlation.ts';
import { secondTimes } from './list-types.ts';
import { formatOf, isNearlyWhole, matchesOption, numberFaults } from './number-validation.ts';
import { compilePattern } from './patterns.ts';

/** A pattern that does not compile matches everything. */
function matchesPattern(value: string, pattern: string): boolean {
  const regex = compilePattern(pattern);
  return regex === undefined || hasMatch(regex, value);
}

const INT_OR_STRING = 'x-kubernetes-int-or-string';

/** JSON schema's name of a value's type, as messages show it. */
function typeName(value: JsonValue, isFloat: boolean): string {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'array';
  if (typeof value === 'bigint') return 'integer';
  if (typeof value === 'number') return isFloat ? 'number' : 'integer';
  return typeof value;
}

/** Formats that values have by themselves. */
const FORMATS: Readonly<Record<string, string>> = { integer: 'int64', number: 'float64' };

const bare = (message: string): StatusCause =>
  counted({ reason: 'FieldValueInvalid', message: `Invalid value: "": ${message}`, field: '<nil>' });
const wrongType = (path: string, expected: string, value: string) =>
  causes.typeInvalid(path, value, `${path} in body must be of type ${expected}: ${quote(value)}`);

/** What validation of one value found; `matched` counts passed checks, by which the best branch of anyOf is chosen. */
interface Result {
  found: StatusCause[];
  matched: number;
}

function append(to: StatusCause[], more: readonly StatusCause[]): void {
  spend(more.length);
  for (const cause of more) if (to.length <= MAX_CAUSES) to.push(cause);
}

/** Errors of a member, unless an update leaves it as it was (ratcheting). */
function memberFaults(
  parent: object,
  key: string | number,
  schema: Structural,
  path: string,
  old: JsonValue | undefined,
): StatusCause[] {
  const value = (parent as JsonObject)[key]!;
  const { found } = check(value, schema, path, isFloatAt(parent, key), old);
  return found.length > 0 && isUnchanged(value, old, schema) ? [] : found;
}

function check(value: JsonValue, schema: Structural, path: string, isFloat: boolean, old?: JsonValue): Result {
  spend(60);
  const found: StatusCause[] = [];
  let matched = 0;
  const add = (list: StatusCause[]) => {
    if (list.length === 0) matched++;
    else append(found, list);
  };
  add(typeFaults(value, schema, path, isFloat));
  if (value === null) {
    add(enumFaults(value, schema, path, isFloat));
    return { found, matched };
  }
  const combined = combinators(value, schema, path, isFloat);
  append(found, combined.found);
  matched += combined.matched;
  if (typeof value === 'string') add(stringFaults(value, schema, path));
  else if (typeof value === 'number' || typeof value === 'bigint') add(numberFaults(value, isFloat, schema, path));
  else if (Array.isArray(value)) add(listFaults(value, schema, path, old));
  add(enumFaults(value, schema, path, isFloat));
  if (isObject(value)) add(objectFaults(value, schema, path, old));
  return { found, matched };
}

/** Base64 may be as long as the object, and is quick to check. */
const spendOnFormat = (value: string, format: string): void =>
  spend(150 + format.length + value.length * (format === 'byte' ? 1 : 10));

function typeFaults(value: JsonValue, schema: Structural, path: string, isFloat: boolean): StatusCause[] {
  const expected = schema[INT_OR_STRING] === true ? 'integer,string' : (schema.type ?? '');
  if (expected === '') return [];
  if (value === null) return schema.nullable === true ? [] : [wrongType(path, expected, 'null')];
  const actual = typeName(value, isFloat);
  const fits = expected
    .split(',')
    .some(
      (t) =>
        t === actual ||
        (t === 'number' && actual === 'integer') ||
        (t === 'integer' && isFloat && isNearlyWhole(Number(value))),
    );
  const format = formatOf(schema);
  if (typeof value === 'string' && schema.format !== undefined) spendOnFormat(value, schema.format);
  if (!fits && format !== '' && typeof value !== 'string' && !Array.isArray(value)) {
    return [wrongType(path, format, FORMATS[actual] ?? '')];
  }
  if (!fits) return [wrongType(path, expected, actual)];
  if (
    typeof value === 'string' &&
    schema.format !== undefined &&
    schema[INT_OR_STRING] !== true &&
    !hasFormat(value, schema.format)
  ) {
    return [wrongType(path, schema.format, value)];
  }
  return [];
}

function combinators(value: JsonValue, schema: Structural, path: string, isFloat: boolean): Result {
  const out: Result = { found: [], matched: 0 };
  const take = (r: Result | undefined) => {
    if (r === undefined) return;
    append(out.found, r.found);
    out.matched += r.matched;
  };
  const best = (results: Result[]) =>
    results.reduce<Result | undefined>((a, r) => (a === undefined || r.matched > a.matched ? r : a), undefined);
  const passes = (r: Result) => r.found.length === 0;
  if (schema.anyOf !== undefined && schema.anyOf.length > 0) {
    const results = schema.anyOf.map((s) => check(value, s, path, isFloat));
    const pass = results.find(passes);
    if (pass === undefined) out.found.push(bare(`"${path}" must validate at least one schema (anyOf)`));
    take(pass ?? best(results));
  }
  if (schema.oneOf !== undefined && schema.oneOf.length > 0) {
    const results = schema.oneOf.map((s) => check(value, s, path, isFloat));
    const passed = results.filter(passes);
    if (passed.length !== 1) {
      const why = passed.length === 0 ? 'Found none valid' : `Found ${passed.length} valid alternatives`;
      out.found.push(bare(`"${path}" must validate one and only one schema (oneOf). ${why}`));
    }
    take(passed[0] ?? best(results));
  }
  if (schema.allOf !== undefined && schema.allOf.length > 0) {
    const results = schema.allOf.map((s) => check(value, s, path, isFloat));
    for (const r of results) take(r);
    const passed = results.filter(passes).length;
    if (passed < results.length) {
      out.found.push(bare(`"${path}" must validate all the schemas (allOf)${passed === 0 ? '. None validated' : ''}`));
    }
  }
  if (schema.not !== undefined && passes(check(value, schema.not, path, isFloat))) {
    out.found.push(bare(`"${path}" must not validate the schema (not)`));
  }
  return out;
}

function stringFaults(value: string, schema: Structural, path: string): StatusCause[] {
  const length = schema.maxLength === undefined && schema.minLength === undefined ? 0 : sizeOf(value);
  if (schema.maxLength !== undefined && length > schema.maxLength) return [causes.tooLong(path, schema.maxLength)];
  if (schema.minLength !== undefined && length < schema.minLength) {
    return [causes.invalid(path, value, `${path} in body should be at least ${schema.minLength} chars long`)];
  }
  if (schema.pattern !== undefined && schema.pattern !== '' && !matchesPattern(value, schema.pattern)) {
    return [causes.invalid(path, value, `${path} in body should match '${schema.pattern}'`)];
  }
  return [];
}

function listFaults(value: JsonValue[], schema: Structural, path: string, old: JsonValue | undefined): StatusCause[] {
  const out: StatusCause[] = [];
  if (schema.items !== undefined) {
    const before = Array.isArray(old) ? oldItems(schema, old) : undefined;
    for (let i = 0; i < value.length && out.length <= MAX_CAUSES; i++)
      append(out, memberFaults(value, i, schema.items, `${path}[${i}]`, before?.(value[i]!)));
  }
  if (schema.minItems !== undefined && value.length < schema.minItems) {
    out.push(causes.invalid(path, value.length, `${path} in body should have at least ${schema.minItems} items`));
  }
  if (schema.maxItems !== undefined && value.length > schema.maxItems) {
    out.push(causes.tooMany(path, value.length, schema.maxItems));
  }
  if (schema.uniqueItems === true && secondTimes(value).length > 0) {
    out.push(causes.duplicate(path, value));
  }
  return out;
}

function enumFaults(value: JsonValue, schema: Structural, path: string, isFloat: boolean): StatusCause[] {
  const { enum: options = [] } = schema;
  // a null among them stands for nothing, not even for null
  if (options.length === 0) return [];
  const matches = (e: JsonValue): boolean =>
    isNumeric(e) && isNumeric(value) ? matchesOption(value, e) : e !== null && meteredEqual(e, value);
  spend(options.length * (typeof value === 'string' ? 1 + (value.length >> 5) : 10));
  if (typeof value === 'string' ? options.includes(value) : options.some(matches)) return [];
  spend(options.length * 50);
  const supported = options.map((e) => (typeof e === 'string' ? e : stringifyJson(e)));
  return [causes.notSupported(path, isNumeric(value) ? shownNumber(value, isFloat) : value, supported)];
}

function objectFaults(value: JsonObject, schema: Structural, path: string, old: JsonValue | undefined): StatusCause[] {
  const keys = Object.keys(value).filter((k) => value[k] !== undefined);
  spend(keys.length * (keys.length > 100 ? 50 : 4));
  if (schema.minProperties !== undefined && keys.length < schema.minProperties) {
    return [
      causes.invalid(path, keys.length, `${path} in body should have at least ${schema.minProperties} properties`),
    ];
  }
  if (schema.maxProperties !== undefined && keys.length > schema.maxProperties) {
    return [causes.tooMany(path, keys.length, schema.maxProperties)];
  }
  const out: StatusCause[] = [];
  const at = (key: string) => (path === '' ? key : `${path}.${key}`);
  const known = schema.properties ?? {};
  const has = (key: string): boolean => Object.hasOwn(value, key) && value[key] !== undefined;
  const member = (key: string, inner: Structural): void => {
    const isPaired = isObject(old) && Object.hasOwn(old, key) && !(path === '' && isTypeMeta(key));
    const before = isPaired ? old[key] : undefined;
    if (out.length <= MAX_CAUSES) append(out, memberFaults(value, key, inner, at(key), before));
  };
  if (isObject(schema.additionalProperties)) {
    for (const key of keys) if (!Object.hasOwn(known, key)) member(key, schema.additionalProperties as Structural);
  }
  const [names, required] = [keys.length === 0 ? [] : Object.keys(known), schema.required ?? []];
  spend(names.length * (names.length > 100 ? 50 : 4) + 4 * required.length);
  for (const key of names) if (has(key)) member(key, known[key]!);
  for (const key of required) if (!has(key)) out.push(causes.required(at(key)));
  return out;
}

/** Paths in messages are relative to the validated value. */
function rootFaults(
  parent: object,
  key: string | number,
  schema: Structural,
  old: JsonValue | undefined,
): StatusCause[] {
  const found = memberFaults(parent, key, schema, '', undefined);
  // Pairing list items with their old versions is worth its cost only for an invalid object.
  return found.length === 0 || old === undefined ? found : memberFaults(parent, key, schema, '', old);
}

/**
 * Validates a custom object against its schema (OpenAPI v3 as kube-apiserver reads it) and returns the causes of a 422
 * in its words. What equals its part of `old` is not reported.
 */
export const validateSchema = (object: JsonValue, schema: Structural, old?: JsonValue): StatusCause[] =>
  rootFaults([object], 0, schema, old);

/** Like {@link validateSchema}, for an update of the status subresource: it checks only `status`. */
export function validateStatusSchema(object: JsonObject, schema: Structural, old?: JsonObject): StatusCause[] {
  const own = schema.properties?.status;
  if (own === undefined || object.status === undefined) return [];
  return rootFaults(object, 'status', own, old?.status).map(({ field = '', ...cause }) => ({
    ...cause,
    field: field === '' || field === '<nil>' ? 'status' : `status.${field}`,
  }));
}
