import { ownValue } from '../../util/own.ts';
import { allocate, spend, temporary } from '../../util/work-meter.ts';
import { isObject, type JsonObject, type JsonValue } from '../api/object.ts';
import { compiledPerRelease } from '../cel/compiled.ts';
import {
  type Declaration,
  declare,
  elementSchema,
  escapeName,
  fieldSchemas,
  isDeclarable,
  withTypeMeta,
} from '../cel/declarations.ts';
import { CostExceeded } from '../cel/evaluation.ts';
import { schemaValue } from '../cel/json-values.ts';
import { Fault, NONE, NoOverload, Optional, type Value } from '../cel/values.ts';
import { isFloatAt } from '../codec/json/floats.ts';
import type { Structural, ValidationRule } from '../meta/structural.ts';
import { MAX_CAUSES } from '../status/cause-limit.ts';
import { type StatusCause, shownNumber } from '../status/status.ts';
import { causes, counted } from './causes.ts';
import { isTypeMeta, isUnchanged, mapValues, oldItems } from './correlation.ts';
import { type CompiledRule, compileRules } from './rules.ts';

/** Evaluation of `x-kubernetes-validations` (apiextensions-apiserver, pkg/apiserver/schema/cel). */

/** Cost of one expression, and of all for one object. */
const CALL_LIMIT = 1_000_000;
const BUDGET = 10_000_000;
/** Bytes of an evaluated message. */
const MAX_MESSAGE = 5 * 1024;

/** Rules of a schema and below it; parts without any are left out. */
interface RuleNode {
  schema: Structural;
  isResource: boolean;
  rules: CompiledRule[];
  /** It has rules, but no type to compile them with, such as the `items` of an object. */
  isUntyped: boolean;
  items?: RuleNode | undefined;
  values?: RuleNode | undefined;
  properties: Map<string, RuleNode>;
}

const isEmbedded = (schema: Structural) => schema['x-kubernetes-embedded-resource'] === true;

function hasOwnRules(schema: Structural): boolean {
  if ((schema['x-kubernetes-validations']?.length ?? 0) > 0) return true;
  const inner = [...Object.values(schema.properties ?? {}), schema.items, mapValues(schema)];
  spend(10 * inner.length);
  return inner.some((one) => one !== undefined && hasOwnRules(one));
}

/**
 * `typed`: the schema that gives the value its type in expressions, if any. `declaration`: that type, if a rule above has
 * needed it. Rules at and below a field without a type never run.
 */
function build(
  schema: Structural,
  isResource: boolean,
  typed: Structural | undefined,
  declaration?: Declaration,
): RuleNode | undefined {
  const hasAny = (schema['x-kubernetes-validations']?.length ?? 0) > 0;
  const own = declaration ?? (hasAny && typed !== undefined ? declare(typed, isResource) : undefined);
  const rules = own === undefined ? [] : compileRules(schema, own, true);
  const fields = typed === undefined ? {} : fieldSchemas(typed, isResource);
  const properties = new Map<string, RuleNode>();
  for (const [name, property] of Object.entries(schema.properties ?? {})) {
    spend(100 + name.length);
    const escaped = escapeName(name);
    const field = escaped === undefined ? property : ownValue(fields, name);
    if (field === undefined || !isDeclarable(field)) continue;
    const known = escaped === undefined ? undefined : own?.fields?.get(escaped);
    const node = build(property, isEmbedded(property), field, known);
    if (node !== undefined) properties.set(name, node);
  }
  const [items, values] = [schema.items, mapValues(schema)].map(
    (inner) => inner && build(inner, isEmbedded(inner), typed && elementSchema(typed), own?.element),
  );
  if (!hasAny && properties.size === 0 && items === undefined && values === undefined) return undefined;
  allocate(400);
  return { schema, isResource, rules, isUntyped: hasAny && own === undefined, items, values, properties };
}

const buildRoot = (schema: Structural, isResource: boolean): RuleNode | undefined =>
  hasOwnRules(schema) ? build(schema, isResource, isDeclarable(schema) ? schema : undefined) : undefined;

const nodeOf = compiledPerRelease((schema: Structural): RuleNode | undefined => buildRoot(schema, true));

/** Whether a schema has rules anywhere. */
export const hasRules = (schema: Structural): boolean => nodeOf(schema) !== undefined;

/** A value with what it was: `parent` is the nearest one above that is known to be the same as before. */
interface Correlation {
  current: Pair | undefined;
  parent: Pair | undefined;
}

interface Pair {
  value: JsonValue;
  old: JsonValue;
  schema: Structural;
  /** Compared once, however many items below it fail. */
  isUnchanged?: boolean;
}

function isRatcheted({ current, parent }: Correlation): boolean {
  const pair = current ?? parent;
  if (pair === undefined) return false;
  pair.isUnchanged ??= isUnchanged(pair.value, pair.old, pair.schema);
  return pair.isUnchanged;
}

function descend(
  correlation: Correlation,
  { schema }: RuleNode,
  value: JsonValue,
  old: JsonValue | undefined,
): Correlation {
  if (correlation.current === undefined) return correlation;
  return { current: old === undefined ? undefined : { value, old, schema }, parent: correlation.current };
}

const shownRule = ({ rule, message = '' }: ValidationRule) => (message === '' ? rule : message).trim();
const defaultMessage = (rule: ValidationRule) =>
  (rule.message ?? '') === '' ? `failed rule: ${rule.rule.trim()}` : rule.message!.trim();
const NO_BUDGET = 'validation failed due to running out of cost budget, no further validation rules will be run';
const NO_TYPE = 'rule compiler initialization error: failed to convert to declType for CEL validation rules';

/** Ends an evaluation: what was found so far counts. */
class OutOfBudget {}

const join = (path: string, key: string) => (path === '' ? key : `${path}.${key}`);

class RuleRun {
  readonly faults: StatusCause[] = [];
  readonly #warnings: string[];
  #budget = BUDGET;

  constructor(warnings: string[]) {
    this.#warnings = warnings;
  }

  visit(
    node: RuleNode,
    value: JsonValue,
    old: JsonValue | undefined,
    path: string,
    correlation: Correlation,
    isFloat = false,
  ): void {
    if (value === null || this.faults.length > MAX_CAUSES) return;
    spend(30 + 5 * node.rules.length);
    if (node.isUntyped) this.faults.push(causes.invalid(path || '<nil>', node.schema.type ?? '', NO_TYPE));
    if (node.rules.length > 0) temporary(() => this.#rules(node, value, old ?? undefined, path, correlation, isFloat));
    if (Array.isArray(value)) this.#list(node, value, old, path, correlation);
    else if (isObject(value)) this.#object(node, value, isObject(old) ? old : undefined, path, correlation);
  }

  #list(node: RuleNode, list: JsonValue[], old: JsonValue | undefined, path: string, correlation: Correlation): void {
    const { items } = node;
    if (items === undefined) return;
    const before = oldItems(node.schema, Array.isArray(old) ? old : []);
    for (const [i, item] of list.entries()) {
      const oldItem = before(item);
      this.visit(items, item, oldItem, `${path}[${i}]`, descend(correlation, items, item, oldItem), isFloatAt(list, i));
    }
  }

  #object(
    node: RuleNode,
    object: JsonObject,
    old: JsonObject | undefined,
    path: string,
    correlation: Correlation,
  ): void {
    for (const [key, value] of Object.entries(object)) {
      spend(10);
      if (value === undefined) continue;
      const own = node.properties.get(key);
      const inner = own ?? node.values;
      if (inner === undefined) continue;
      const before = old !== undefined && Object.hasOwn(old, key) ? old[key] : undefined;
      const at = own === undefined ? `${path}[${key}]` : join(path, key);
      const isTop = node.isResource && correlation.parent === undefined && isTypeMeta(key);
      const next = isTop ? { current: undefined, parent: undefined } : descend(correlation, inner, value, before);
      this.visit(inner, value, before, at, next, isFloatAt(object, key));
    }
  }

  #rules(
    node: RuleNode,
    value: JsonValue,
    old: JsonValue | undefined,
    path: string,
    correlation: Correlation,
    isFloat: boolean,
  ): void {
    const schema = node.isResource ? withTypeMeta(node.schema) : node.schema;
    const field = path === '' ? '<nil>' : path;
    const self = readValue(schema, value, isFloat);
    const before = old === undefined || old === null ? undefined : readValue(schema, old);
    const oldSelf = before instanceof Fault ? undefined : before;
    for (const rule of node.rules) {
      const isOptional = rule.rule.optionalOldSelf === true;
      if (rule.error !== undefined) {
        this.faults.push(causes.invalid(field, schema.type ?? '', `rule compile error: ${rule.error}`));
        continue;
      }
      if (rule.program === undefined || (rule.usesOldSelf && oldSelf === undefined && !isOptional)) continue;
      if (self instanceof Fault) {
        this.faults.push(
          causes.invalid(field, schema.type ?? '', `${self.message} evaluating rule: ${shownRule(rule.rule)}`),
        );
        continue;
      }
      const bindings = {
        self,
        oldSelf: isOptional ? (oldSelf === undefined ? NONE : new Optional(oldSelf)) : oldSelf,
      };
      if (this.#holds(rule, bindings, field, schema)) continue;
      this.#fail(rule, bindings, isFloat ? shownNumber(Number(value), true) : value, path, schema, correlation);
    }
  }

  #stop(field: string, schema: Structural, why: string): never {
    this.faults.push(causes.invalid(field, schema.type ?? '', why));
    throw new OutOfBudget();
  }

  /** Whether a rule holds, or has been told to have failed to be evaluated. */
  #holds(rule: CompiledRule, bindings: Record<string, Value | undefined>, field: string, schema: Structural): boolean {
    const outcome = temporary(() => rule.program!.evaluate(bindings, CALL_LIMIT));
    if (outcome.cost > this.#budget) this.#stop(field, schema, NO_BUDGET);
    this.#budget -= outcome.cost;
    if (outcome.ok) return outcome.value === true;
    const { message } = outcome.fault;
    const shown = shownRule(rule.rule);
    if (outcome.fault instanceof CostExceeded) {
      const why = `no further validation rules will be run due to call cost exceeds limit for rule: ${shown}`;
      this.#stop(field, schema, `'${message}': ${why}`);
    }
    const isOverload = outcome.fault instanceof NoOverload;
    const where = 'call arguments did not match a supported operator, function or macro signature for rule';
    const why = isOverload ? `'${message}': ${where}: ${shown}` : `${message} evaluating rule: ${shown}`;
    this.faults.push(causes.invalid(field, schema.type ?? '', why));
    return true;
  }

  #fail(
    rule: CompiledRule,
    bindings: Record<string, Value | undefined>,
    value: unknown,
    path: string,
    schema: Structural,
    correlation: Correlation,
  ): void {
    const at = rule.fieldPath === undefined ? path : join(path, rule.fieldPath);
    const field = at === '' ? '<nil>' : at;
    const detail = this.#message(rule, bindings, field, schema) ?? defaultMessage(rule.rule);
    const fault = faultFor(rule.rule.reason, field, schema, value, detail);
    if (rule.usesOldSelf || !isRatcheted(correlation)) this.faults.push(fault);
    else if (this.#warnings.length < MAX_CAUSES) this.#warnings.push(`${field}: ${fault.message}`);
  }

  /** The message that an expression makes; `undefined` where it makes none that can be shown. */
  #message(
    rule: CompiledRule,
    bindings: Record<string, Value | undefined>,
    field: string,
    schema: Structural,
  ): string | undefined {
    if (rule.message === undefined) return undefined;
    const outcome = rule.message.evaluate(bindings, CALL_LIMIT);
    if (outcome.cost > this.#budget) {
      const why = 'running out of cost budget, no further validation rules will be run';
      this.#stop(field, schema, `messageExpression evaluation failed due to ${why}`);
    }
    if (!outcome.ok && outcome.fault instanceof CostExceeded) {
      const why = 'no further validation rules will be run due to call cost exceeds limit for messageExpression';
      this.#stop(field, schema, `${why}: ${JSON.stringify(rule.rule.messageExpression)}`);
    }
    this.#budget -= outcome.cost;
    return outcome.ok && typeof outcome.value === 'string' ? shownMessage(outcome.value) : undefined;
  }
}

/** A message that can be shown: of one line, not empty and not too long. */
export function shownMessage(text: string): string | undefined {
  spend(50 + (text.length >> 1));
  const message = text.trim();
  const isShowable =
    message !== '' && !message.includes('\n') && new TextEncoder().encode(message).length <= MAX_MESSAGE;
  return isShowable ? message : undefined;
}

/** The value, or why it cannot be read. */
function readValue(schema: Structural, value: JsonValue, isFloat = false): Value | Fault {
  try {
    return schemaValue(value, schema, isFloat);
  } catch (error) {
    if (error instanceof Fault) return error;
    throw error;
  }
}

function faultFor(
  reason: string | undefined,
  field: string,
  schema: Structural,
  value: unknown,
  detail: string,
): StatusCause {
  const isWhole = schema.type === 'object' || schema.type === 'array';
  switch (reason) {
    case 'FieldValueForbidden':
      return causes.forbidden(field, detail);
    case 'FieldValueRequired':
      return causes.required(field, detail);
    case 'FieldValueDuplicate':
      if (isWhole) return counted({ reason, message: 'Duplicate value', field });
      return causes.duplicate(field, value);
    default:
      if (isWhole) return counted({ reason: 'FieldValueInvalid', message: `Invalid value: ${detail}`, field });
      return causes.invalid(field, value, detail);
  }
}

/**
 * Causes of a default at a path that breaks rules of its schema: it must do as a change of itself, and as a new value. What
 * refuses it as the one is not looked for as the other.
 */
export function defaultRuleFaults(schema: Structural, value: JsonValue, at: string): StatusCause[] {
  const node = buildRoot(schema, isEmbedded(schema));
  if (node === undefined) return [];
  const check = (old: JsonValue | undefined) =>
    run([], (rules) => rules.visit(node, value, old, at, { current: undefined, parent: undefined }));
  const changed = check(value);
  return changed.length > 0 ? changed : check(undefined);
}

/** What an evaluation finds until it ends, or is ended. */
function run(warnings: string[], evaluate: (rules: RuleRun) => void): StatusCause[] {
  const rules = new RuleRun(warnings);
  try {
    evaluate(rules);
  } catch (error) {
    if (!(error instanceof OutOfBudget)) throw error;
  }
  return rules.faults;
}

/**
 * Causes of an object that breaks rules of its schema. Rules with old values run where there are any. On an update,
 * rules broken by what has not changed are told in `warnings` (KEP-4008).
 */
export function validateRules(
  schema: Structural,
  object: JsonObject,
  old: JsonObject | undefined,
  warnings: string[],
): StatusCause[] {
  const node = nodeOf(schema);
  if (node === undefined) return [];
  const current = old === undefined ? undefined : { value: object, old, schema };
  return run(warnings, (rules) => rules.visit(node, object, old, '', { current, parent: undefined }));
}
