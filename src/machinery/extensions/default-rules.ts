import { spend, temporary } from '../../util/work-meter.ts';
import { deepCopy, deepEqual, inKeyOrder, isObject, type JsonValue } from '../api/object.ts';
import { DecodeError } from '../codec/typed.ts';
import { prune } from '../meta/structural.ts';
import { spendOnTree } from '../meta/tree-size.ts';
import type { StatusCause } from '../status/status.ts';
import { causes, counted } from './causes.ts';
import { coerceEmbedded, embeddedFaults } from './embedded.ts';
import { defaultRuleFaults } from './rule-validation.ts';
import { validateSchema } from './schema-validation.ts';
import { propertiesOf, type RawSchema, schemaAt } from './structural-rules.ts';

/** A cause whose field was found inside of the value at `at`. */
const below = (at: string, cause: StatusCause): StatusCause => {
  const { field = '' } = cause;
  return counted({ ...cause, field: field === '' || field === '<nil>' ? at : `${at}.${field}` });
};

const INT_OR_STRING = 'x-kubernetes-int-or-string';

/** A schema that asks for no type where there may be a number or a text: defaults are not asked for theirs there. */
function lenient(schema: RawSchema): RawSchema {
  spend(100);
  const { [INT_OR_STRING]: _, ...rest } = schema;
  const out: RawSchema = { ...rest };
  const [items, values] = [schemaAt(schema.items), schemaAt(schema.additionalProperties)];
  if (items !== undefined) out.items = lenient(items);
  if (values !== undefined) out.additionalProperties = lenient(values);
  if (schema.properties !== undefined)
    out.properties = Object.fromEntries(propertiesOf(schema).map(([key, property]) => [key, lenient(property)]));
  return out;
}

function faultsOf(value: JsonValue, schema: RawSchema, at: string): StatusCause[] {
  const out: StatusCause[] = [];
  spendOnTree(value, 100);
  const pruned = deepCopy(value);
  prune(pruned, schema, schema['x-kubernetes-embedded-resource'] === true);
  if (!deepEqual(pruned, value)) out.push(causes.invalid(at, inKeyOrder(value), 'must not have unknown fields'));
  try {
    coerceEmbedded(deepCopy(value), schema);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return [...out, causes.invalid(at, inKeyOrder(value), error.message)];
  }
  const embedded = embeddedFaults(value, schema);
  const found = embedded.length > 0 ? embedded : validateSchema(value, lenient(schema));
  if (found.length === 0) return [...out, ...defaultRuleFaults(schema, value, at)];
  return [...out, ...found.map((cause) => below(at, cause))];
}

/** Causes of defaults that are not values of their own schema; `at` is where the schema stands. */
export function defaultFaults(schema: RawSchema, at: string, root = true): StatusCause[] {
  const out: StatusCause[] = [];
  if (schema.default !== undefined) {
    const whole = root ? ({ ...schema, 'x-kubernetes-embedded-resource': true } as RawSchema) : schema;
    out.push(...temporary(() => faultsOf(schema.default!, whole, `${at}.default`)));
  }
  const items = schemaAt(schema.items);
  if (items !== undefined) out.push(...defaultFaults(items, `${at}.items`, false));
  const resource = root || schema['x-kubernetes-embedded-resource'] === true;
  for (const [name, property] of propertiesOf(schema)) {
    if (resource && name === 'metadata' && !isObject(property.default)) continue;
    out.push(...defaultFaults(property, `${at}.properties[${name}]`, false));
  }
  return out;
}
