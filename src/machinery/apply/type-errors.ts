import type { JsonValue } from '../api/object.ts';
import { isObject } from '../api/object.ts';
import { MAX_BODY_BYTES, MAX_FINDINGS } from '../codec/limits.ts';
import { elementText } from './field-set.ts';
import { goSyntax, goText, goType } from './go-text.ts';
import type { FieldType, ListType, MapType, ScalarType } from './kind-type.ts';
import { ItemError, itemElementOrError } from './list-items.ts';
import { formOf } from './typed.ts';
import { Work } from './work.ts';

/** Characters after which no further errors are listed. */
const MAX_LISTED = 64 << 10;

/**
 * What of a configuration its type does not allow, in structured-merge-diff's words; undefined when all of it is allowed.
 * Throws 413 if defaults make the keys of its list items too long.
 */
export function typeErrors(type: FieldType, value: JsonValue): string | undefined {
  const walk = new Walk();
  check(type, value, walk);
  const { errors } = walk;
  if (errors.length <= 1) return errors[0];
  return ['errors:', ...errors.map((error) => `  ${error}`)].join('\n');
}

class Walk {
  readonly errors: string[] = [];
  readonly keys = new Work(2 * MAX_BODY_BYTES, 'characters in the keys of list items');
  /** Path elements, or indexes. They become text only for an error. */
  readonly path: (string | number)[] = [];
  #listed = 0;

  get isFull(): boolean {
    return this.errors.length >= MAX_FINDINGS || this.#listed >= MAX_LISTED;
  }

  report(message: string): void {
    const path = this.path.map((step) => (typeof step === 'number' ? `[${step}]` : elementText(step))).join('');
    this.errors.push(path === '' ? message : `${path}: ${message}`);
    this.#listed += path.length + message.length;
  }
}

function check(type: FieldType, value: JsonValue, walk: Walk): void {
  if (walk.isFull) return;
  switch (formOf(type, value)) {
    case 'scalar': {
      const message = scalarError(type.scalar as ScalarType, value);
      if (message !== undefined) walk.report(message);
      return;
    }
    case 'list':
      checkList(type.list as ListType, value, walk);
      return;
    case 'map':
      checkMap(type.map as MapType, value, walk);
  }
}

function scalarError(type: ScalarType, value: JsonValue): string | undefined {
  if (value === null) return undefined;
  const actual = typeof value;
  const numeric = actual === 'number' || actual === 'bigint';
  switch (type) {
    case 'numeric':
      return numeric ? undefined : `expected numeric (int or float), got ${goType(value)}`;
    case 'string':
      return actual === 'string'
        ? undefined
        : `expected string, got &value.valueUnstructured{Value:${goSyntax(value)}}`;
    case 'boolean':
      return actual === 'boolean' ? undefined : `expected boolean, got &{${goText(value)}}`;
    case 'untyped':
      return actual === 'object' ? `expected any scalar, got &{${goText(value)}}` : undefined;
  }
}

function checkMap(type: MapType, value: JsonValue, walk: Walk): void {
  if (value === null) return;
  if (!isObject(value)) {
    walk.report(`expected map, got &{${goText(value)}}`);
    return;
  }
  for (const key of Object.keys(value)) {
    const child = value[key];
    if (child === undefined) continue;
    const below = type.fields.get(key)?.type ?? type.element;
    walk.path.push(`f:${key}`);
    if (below === undefined) walk.report('field not declared in schema');
    else check(below, child, walk);
    walk.path.pop();
    if (below === undefined || walk.isFull) return;
  }
}

function checkList(type: ListType, value: JsonValue, walk: Walk): void {
  if (value === null) return;
  if (!Array.isArray(value)) {
    walk.report(`expected list, got &{${goText(value)}}`);
    return;
  }
  const seen = new Set<string>();
  for (let index = 0; index < value.length && !walk.isFull; index++) {
    const element = type.atomic ? index : itemElementOrError(type, value[index]!);
    if (element instanceof ItemError) {
      walk.report(`element ${index}: ${element.message}`);
      return;
    }
    if (typeof element === 'string') {
      walk.keys.spend(element.length);
      if (seen.has(element)) walk.report(`duplicate entries for key ${elementText(element)}`);
      seen.add(element);
    }
    walk.path.push(element);
    check(type.element, value[index]!, walk);
    walk.path.pop();
  }
}
