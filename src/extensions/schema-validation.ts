import type { RE2JS } from 're2js';
import { deepEqual, isObject, type JsonObject, type JsonValue } from '../api/object.ts';
import { isFloatAt } from '../codec/floats.ts';
import { stringifyJson } from '../codec/json.ts';
import { hasFormat } from '../meta/formats.ts';
import type { Structural } from '../meta/structural.ts';
import { causes, quote, type StatusCause, shownNumber } from '../status/status.ts';
import { isNumeric } from '../util/go-numbers.ts';
import { formatOf, isNearlyWhole, matchesOption, numberFaults } from './number-validation.ts';
import { compilePattern } from './patterns.ts';
import { oldItems } from './rule-validation.ts';

/** Compiled patterns by schema: compiling one costs more than most matches. */
const compiled = new WeakMap<Structural, RE2JS>();

/** The pattern of a schema; undefined for one that does not compile, which matches everything. */
function patternOf(schema: Structural): RE2JS | undefined {
  const known = compiled.get(schema);
  if (known !== undefined) return known;
  const made = compilePattern(schema.pattern ?? '');
  if (made !== undefined) compiled.set(schema, made);
  return made;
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

const bare = (message: string): StatusCause => ({
  reason: 'FieldValueInvalid',
  message: `Invalid value: "": ${message}`,
  field: '<nil>',
});
const wrongType = (path: string, expected: string, value: string) =>
  causes.typeInvalid(path, value, `${path} in body must be of type ${expected}: ${quote(value)}`);

/** What validation of one value found; `matched` counts passed checks, by which the best branch of anyOf is chosen. */
interface Result {
  found: StatusCause[];
  matched: number;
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
  return found.length > 0 && old !== undefined && deepEqual(value, old) ? [] : found;
}

function check(value: JsonValue, schema: Structural, path: string, isFloat: boolean, old?: JsonValue): Result {
  const found: StatusCause[] = [];
  let matched = 0;
  const add = (list: StatusCause[]) => {
    if (list.length === 0) matched++;
    else found.push(...list);
  };
  add(typeFaults(value, schema, path, isFloat));
  if (value === null) {
    add(enumFaults(value, schema, path, isFloat));
    return { found, matched };
  }
  const combined = combinators(value, schema, path, isFloat);
  found.push(...combined.found);
  matched += combined.matched;
  if (typeof value === 'string') add(stringFaults(value, schema, path));
  else if (typeof value === 'number' || typeof value === 'bigint') add(numberFaults(value, isFloat, schema, path));
  else if (Array.isArray(value)) add(listFaults(value, schema, path, old));
  add(enumFaults(value, schema, path, isFloat));
  if (isObject(value)) add(objectFaults(value, schema, path, old));
  return { found, matched };
}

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
    out.found.push(...r.found);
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
  const length = [...value].length;
  if (schema.maxLength !== undefined && length > schema.maxLength) return [causes.tooLong(path, schema.maxLength)];
  if (schema.minLength !== undefined && length < schema.minLength) {
    return [causes.invalid(path, value, `${path} in body should be at least ${schema.minLength} chars long`)];
  }
  if (schema.pattern !== undefined && schema.pattern !== '' && patternOf(schema)?.matcher(value).find() === false) {
    return [causes.invalid(path, value, `${path} in body should match '${schema.pattern}'`)];
  }
  return [];
}

function listFaults(value: JsonValue[], schema: Structural, path: string, old: JsonValue | undefined): StatusCause[] {
  const out: StatusCause[] = [];
  if (schema.items !== undefined) {
    const before = Array.isArray(old) && schema['x-kubernetes-list-type'] === 'map' ? oldItems(schema, old) : undefined;
    for (const [i, item] of value.entries())
      out.push(...memberFaults(value, i, schema.items, `${path}[${i}]`, before?.(item)));
  }
  if (schema.minItems !== undefined && value.length < schema.minItems) {
    out.push(causes.invalid(path, value.length, `${path} in body should have at least ${schema.minItems} items`));
  }
  if (schema.maxItems !== undefined && value.length > schema.maxItems) {
    out.push(causes.tooMany(path, value.length, schema.maxItems));
  }
  if (schema.uniqueItems === true && value.some((v, i) => value.slice(0, i).some((w) => deepEqual(v, w)))) {
    out.push(causes.duplicate(path, value));
  }
  return out;
}

function enumFaults(value: JsonValue, schema: Structural, path: string, isFloat: boolean): StatusCause[] {
  const { enum: options = [] } = schema;
  // a null among them stands for nothing, not even for null
  if (options.length === 0) return [];
  const matches = (e: JsonValue): boolean =>
    isNumeric(e) && isNumeric(value) ? matchesOption(value, e) : e !== null && deepEqual(e, value);
  if (options.some(matches)) return [];
  const supported = options.map((e) => (typeof e === 'string' ? e : stringifyJson(e)));
  return [causes.notSupported(path, isNumeric(value) ? shownNumber(value, isFloat) : value, supported)];
}

function objectFaults(value: JsonObject, schema: Structural, path: string, old: JsonValue | undefined): StatusCause[] {
  const keys = Object.keys(value).filter((k) => value[k] !== undefined);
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
  const before = isObject(old) ? old : {};
  for (const key of keys) {
    const inMap = isObject(schema.additionalProperties) && !Object.hasOwn(known, key);
    if (inMap) out.push(...memberFaults(value, key, schema.additionalProperties as Structural, at(key), before[key]));
  }
  for (const [key, property] of Object.entries(known)) {
    if (keys.includes(key)) out.push(...memberFaults(value, key, property, at(key), before[key]));
  }
  for (const key of schema.required ?? []) if (!keys.includes(key)) out.push(causes.required(at(key)));
  return out;
}

/**
 * Validates a custom object against its schema (OpenAPI v3 as kube-apiserver reads it) and returns the causes of a 422
 * in its words. `kind`, `apiVersion` and `metadata` are validated elsewhere. What equals its part of `old` is not reported.
 */
export function validateSchema(object: JsonValue, schema: Structural, old?: JsonValue): StatusCause[] {
  const found = memberFaults([object], 0, schema, '', undefined);
  // Pairing list items with their old versions is worth its cost only for an invalid object.
  return found.length === 0 || old === undefined ? found : memberFaults([object], 0, schema, '', old);
}

/** Drops the errors of fields that an update leaves as they were. {@link validateSchema} also pairs list items. */
export function ratchet(faults: StatusCause[], object: JsonValue, old: JsonValue): StatusCause[] {
  return faults.filter(({ field = '' }) => {
    let [now, before]: (JsonValue | undefined)[] = [object, old];
    for (const key of field.split(/[.[]/)) {
      if (!isObject(now) || !isObject(before)) break;
      [now, before] = [now[key], before[key]];
      if (now !== undefined && deepEqual(now, before)) return false;
    }
    return true;
  });
}
