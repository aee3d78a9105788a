/**
 * Numeric keywords of a schema. Bounds are float64. Upstream converts one to int64 when the value is an int64 and the bound
 * fits the schema's type; otherwise it compares floats.
 */

import { isInt64, type Numeric, numberText, throughJson, toInt64 } from '../../util/go-numbers.ts';
import { NUMBER_FORMATS } from '../meta/formats.ts';
import type { Structural } from '../meta/structural.ts';
import { type StatusCause, shownNumber } from '../status/status.ts';
import { causes } from './causes.ts';

/** The schema's format, or empty if its type does not support it. */
export function formatOf({ type = '', format = '' }: Structural): string {
  return format === '' || type === '' || type === 'string' || NUMBER_FORMATS[type]?.includes(format) ? format : '';
}

/** Whether a float counts as an integer: below 2^53, and whole or just above a positive whole number. */
export function isNearlyWhole(value: number): boolean {
  const whole = Math.trunc(value);
  if (!Number.isSafeInteger(whole)) return false;
  return value === whole || (whole > 0 && (value - whole) / (value + whole) < 1e-9);
}

function fitsType(value: Numeric, { type, format }: Structural): boolean {
  if (type === 'number' && format === 'float') return Number.isFinite(Math.fround(Number(value)));
  if (type !== 'integer') return true;
  if (format === 'int32') return (Number(value) | 0) === value;
  return typeof value === 'bigint' || isInt64(throughJson(value));
}

function outOfType(what: string, schema: Structural, path: string): StatusCause {
  const format = formatOf(schema) === '' ? '(default format)' : `with format ${schema.format}`;
  return causes.invalid('<nil>', '', `${what} value must be of type ${schema.type} ${format} in ${path}`);
}

function isMultiple(value: Numeric, factor: Numeric, asFloats: boolean): boolean {
  if (!asFloats) return BigInt(value) % BigInt(factor) === 0n;
  return isNearlyWhole(factor < 1 ? (1 / Number(factor)) * Number(value) : Number(value) / Number(factor));
}

const KEYWORDS = [
  ['multipleOf', 'MultipleOf'],
  ['minimum', 'Minimum boundary'],
  ['maximum', 'Maximum boundary'],
] as const;

/** The relation to the bound that the value lacks, if any. */
function unmet(
  keyword: (typeof KEYWORDS)[number][0],
  value: Numeric,
  bound: Numeric,
  schema: Structural,
  asFloats: boolean,
): string | undefined {
  if (keyword === 'multipleOf') return isMultiple(value, bound, asFloats) ? undefined : 'a multiple of';
  if (keyword === 'minimum') {
    if (schema.exclusiveMinimum) return value > bound ? undefined : 'greater than';
    return value >= bound ? undefined : 'greater than or equal to';
  }
  if (schema.exclusiveMaximum) return value < bound ? undefined : 'less than';
  return value <= bound ? undefined : 'less than or equal to';
}

export function numberFaults(given: Numeric, isFloat: boolean, schema: Structural, path: string): StatusCause[] {
  const out = fitsType(given, schema) ? [] : [outOfType('Checked', schema, path)];
  for (const [keyword, name] of KEYWORDS) {
    if (schema[keyword] === undefined) continue;
    const declared = Number(schema[keyword]);
    const fits = fitsType(declared, schema);
    if (!fits) out.push(outOfType(name, schema, path));
    const asFloats = isFloat || !fits;
    const value = asFloats ? Number(given) : given;
    const bound = asFloats ? declared : toInt64(declared);
    if (keyword === 'multipleOf' && bound <= 0) {
      const why = `factor MultipleOf declared for ${path} must be positive: ${numberText(bound, asFloats)}`;
      out.push(causes.invalid(path, shownNumber(bound, asFloats), why));
      continue;
    }
    const relation = unmet(keyword, value, bound, schema, asFloats);
    if (relation === undefined) continue;
    const why = `${path} in body should be ${relation} ${numberText(bound, asFloats)}`;
    out.push(causes.invalid(path, shownNumber(value, asFloats), why));
  }
  return out;
}

/** Upstream converts the value to the type of each enum option, so `1.5` matches the option `1`. */
export const matchesOption = (value: Numeric, option: Numeric): boolean =>
  (isInt64(option) ? toInt64(value) : Number(value)) === option;
