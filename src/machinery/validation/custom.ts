import { floatText, isNumeric } from '../../util/go-numbers.ts';
import { atPath, pathKeys } from '../api/fields.ts';
import type { JsonValue, KubeObject } from '../api/object.ts';
import type { CustomResource, Resource } from '../api/resource.ts';
import { goType } from '../apply/go-text.ts';
import { isFloatAt } from '../codec/json/floats.ts';
import { jsonText } from '../codec/json/json.ts';
import { embeddedFaults } from '../extensions/embedded.ts';
import { listTypeFaults } from '../extensions/list-types.ts';
import { hasRules, validateRules } from '../extensions/rule-validation.ts';
import { validateSchema, validateStatusSchema } from '../extensions/schema-validation.ts';
import type { Structural } from '../meta/structural.ts';
import { causes, type StatusCause } from '../status/status.ts';

const MAX_INT32 = 2 ** 31 - 1;

const at = (object: KubeObject, path: string): JsonValue | undefined => atPath(object, pathKeys(path));

function accessorError(path: string, value: JsonValue, expected: string): string {
  const shown =
    typeof value === 'object' ? jsonText(value) : typeof value === 'number' ? floatText(value) : String(value);
  return `${path} accessor error: ${shown} is of the type ${goType(value)}, expected ${expected}`;
}

function replicasFaults(object: KubeObject, path: string): StatusCause[] {
  const value = at(object, path);
  if (value === undefined) return [];
  const dot = path.lastIndexOf('.');
  if (!isNumeric(value) || isFloatAt(at(object, path.slice(0, dot)) as object, path.slice(dot + 1))) {
    return [causes.invalid(path, 0, accessorError(path, value, 'int64'))];
  }
  if (value < 0) return [causes.invalid(path, value, 'should be a non-negative integer')];
  return value > MAX_INT32 ? [causes.invalid(path, value, `should be less than or equal to ${MAX_INT32}`)] : [];
}

function selectorFaults(object: KubeObject, path: string | undefined): StatusCause[] {
  const value = path ? at(object, path) : undefined;
  if (value === undefined || typeof value === 'string') return [];
  return [causes.invalid(path!, '', accessorError(path!, value, 'string'))];
}

/** Causes in the fields that the scale subresource shows. */
function scaleFaults(object: KubeObject, scale: CustomResource['scale'], isStatus: boolean): StatusCause[] {
  if (scale === undefined) return [];
  return [
    ...(isStatus ? [] : replicasFaults(object, scale.specReplicasPath)),
    ...replicasFaults(object, scale.statusReplicasPath),
    ...selectorFaults(object, scale.labelSelectorPath),
  ];
}

/**
 * Causes of a custom object that says to be of another kind or version than its resource; nothing else of it is looked
 * at.
 */
export function typeFaults({ kind, groupVersion }: Resource, object: KubeObject): StatusCause[] {
  const wanted = { kind, apiVersion: groupVersion };
  return (['kind', 'apiVersion'] as const).flatMap((key) =>
    object[key] === wanted[key] ? [] : [causes.invalid(key, object[key] ?? '', `must be ${wanted[key]}`)],
  );
}

/** Reasons of causes that keep rules from being evaluated: the rules could not rely on the schema. */
const BLOCKING: ReadonlySet<string> = new Set([
  'FieldValueNotSupported',
  'FieldValueRequired',
  'FieldValueTooLong',
  'FieldValueTooMany',
  'FieldValueTypeInvalid',
]);
const UNCHECKED =
  'some validation rules were not checked because the object was invalid; correct the existing errors to complete ' +
  'validation';

/**
 * Causes beyond the metadata of a custom object, with those that an update is forgiven for left out; what is wrong
 * with parts that rules find fault with, and that are as they were, is added to the warnings.
 */
export function customFaults(
  custom: CustomResource,
  subresource: string,
  object: KubeObject,
  old: KubeObject | undefined,
  warnings: string[],
): StatusCause[] {
  const schema = custom.schema as Structural | undefined;
  const isStatus = subresource === 'status';
  const scale = scaleFaults(object, custom.scale, isStatus);
  if (schema === undefined) return scale;
  const faults = [
    ...(isStatus ? validateStatusSchema : validateSchema)(object, schema, old),
    ...scale,
    ...(isStatus ? [] : embeddedFaults(object, schema)),
    ...listTypeFaults(object, schema, old),
  ];
  if (!hasRules(schema)) return faults;
  if (faults.some(({ reason = '' }) => BLOCKING.has(reason))) {
    return [...faults, causes.invalid('<nil>', null, UNCHECKED)];
  }
  return [...faults, ...validateRules(schema, object, old, warnings)];
}
