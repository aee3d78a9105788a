import { mapOf, objects, text, textOr } from '../../../machinery/api/fields.ts';
import type { JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { compiledPerRelease } from '../../../machinery/cel/compiled.ts';
import type { Bindings } from '../../../machinery/cel/expressions.ts';
import {
  Evaluator,
  type Expression,
  OutOfBudget,
  POLICY_BUDGET,
  spendOnMessage,
} from '../../../machinery/cel/expressions.ts';
import { typeName } from '../../../machinery/cel/values.ts';
import { shownMessage } from '../../../machinery/extensions/rule-validation.ts';
import type { Attributes } from '../../context/context.ts';
import { type Compiled, conditionsHold, startPolicy } from './compiled.ts';

/** One ValidatingAdmissionPolicy, compiled, and what it says of an object. */

const MAX_ANNOTATION = 10 * 1024;

interface Validation {
  expression: Expression;
  message: Expression | undefined;
  text: string;
  reason: string;
}

export interface CompiledPolicy extends Compiled {
  validations: readonly Validation[];
  annotations: readonly { key: string; expression: Expression }[];
}

function compile(policy: KubeObject): CompiledPolicy {
  const { name, spec, compiler, conditions } = startPolicy(policy);
  const validations = objects(spec.validations).map(
    ({ expression, message, messageExpression, reason }): Validation => ({
      expression: compiler.compile(text(expression), ['bool'], true),
      message:
        text(messageExpression) === '' ? undefined : compiler.compile(text(messageExpression), ['string'], false),
      text: text(message).trim(),
      reason: textOr(reason, 'Invalid'),
    }),
  );
  const annotations = objects(spec.auditAnnotations).map(({ key, valueExpression }) => ({
    key: text(key),
    expression: compiler.compile(text(valueExpression), ['string', 'null_type'], true),
  }));
  const all = [
    ...compiler.variables.values(),
    ...validations.flatMap(({ expression, message }) => (message === undefined ? [expression] : [expression, message])),
    ...annotations.map(({ expression }) => expression),
  ];
  const usesNamespace = all.some((expression) => expression.usesNamespace);
  return { name, conditions, variables: compiler.variables, validations, annotations, usesNamespace };
}

export const compiledPolicy = compiledPerRelease(compile);

/** Why a policy refuses an object. */
export interface Denial {
  message: string;
  reason: string;
  /** Which validation it was. */
  index: number;
}

/** What a policy says of an object. */
export interface Findings {
  denials: Denial[];
  /** Errors that refuse nothing, because the policy ignores failures. */
  ignored: string[];
  annotations: { key: string; value: string }[];
  /** Audit annotations that could not be made, where that refuses the request. */
  annotationFaults: string[];
}

const nothing = (): Findings => ({ denials: [], ignored: [], annotations: [], annotationFaults: [] });
export const failed = (message: string, ignores: boolean): Findings => ({
  ...nothing(),
  ...(ignores ? { ignored: [message] } : { denials: [{ message, reason: 'Invalid', index: 0 }] }),
});

/**
 * Asks a policy about a request. `ignores`: its failurePolicy. `bindings`: all variables; conditions see no namespace.
 */
export function askPolicy(
  policy: CompiledPolicy,
  bindings: Bindings,
  ignores: boolean,
  attributes: Attributes,
  row: Resource,
): Findings {
  const verdict = conditionsHold(policy, bindings, attributes, row);
  if ('error' in verdict) return ignores ? nothing() : failed(verdict.error, false);
  if (!verdict.matches) return nothing();
  try {
    const evaluator = new Evaluator(bindings, policy.variables, POLICY_BUDGET);
    const results = policy.validations.map(({ expression }) => evaluator.evaluate(expression));
    const messages = evaluateMessages(policy, evaluator);
    const denials: Denial[] = [];
    const ignored: string[] = [];
    for (const [index, validation] of policy.validations.entries()) {
      const own = results[index]!;
      const result = 'error' in own || Array.isArray(messages) ? own : messages;
      if ('error' in result) {
        if (ignores) ignored.push(result.error);
        else denials.push({ message: result.error, reason: 'Invalid', index });
      } else if (result.value !== true && Array.isArray(messages)) {
        denials.push({ message: messageOf(validation, messages[index]), reason: validation.reason, index });
      }
    }
    return { ...annotate(policy, bindings, ignores), denials, ignored };
  } catch (error) {
    if (!(error instanceof OutOfBudget)) throw error;
    return failed(error.message, ignores);
  }
}

type Result = ReturnType<Evaluator['evaluate']>;

/** As upstream, the messages of validations that pass also count towards the budget. */
function evaluateMessages(policy: CompiledPolicy, evaluator: Evaluator): (Result | undefined)[] | { error: string } {
  try {
    return policy.validations.map(({ message }) => message && evaluator.evaluate(message));
  } catch (error) {
    if (!(error instanceof OutOfBudget)) throw error;
    return { error: `failed messageExpression: ${error.message}` };
  }
}

function messageOf({ expression, text: own }: Validation, result: Result | undefined): string {
  const made = result !== undefined && 'value' in result && typeof result.value === 'string' ? result.value : '';
  const shown = shownMessage(made) ?? (own || `failed expression: ${expression.source.trim()}`);
  spendOnMessage(shown);
  return shown;
}

function annotate(policy: CompiledPolicy, bindings: Bindings, ignores: boolean): Findings {
  const out = nothing();
  // Upstream compiles annotations with the authorizer, but evaluates them without it.
  const { authorizer: _, 'authorizer.requestResource': _resource, ...rest } = bindings;
  const evaluator = new Evaluator(rest, policy.variables, POLICY_BUDGET);
  for (const { key, expression } of policy.annotations) {
    const result = evaluator.evaluate(expression);
    if ('error' in result) {
      if (!ignores) out.annotationFaults.push(result.error);
    } else if (typeof result.value === 'string') {
      const value = result.value.trim().slice(0, MAX_ANNOTATION);
      // The slice keeps the whole string alive.
      spendOnMessage(result.value);
      if (value !== '') out.annotations.push({ key, value });
    } else if (result.value !== null) {
      const why = `resulted in unsupported return type: ${typeName(result.value)}`;
      const wanted = 'Return type must be either string or null.';
      out.annotationFaults.push(`valueExpression '${expression.source}' ${why}. ${wanted}`);
    }
  }
  return out;
}

/** Actions of a binding. */
export const actionsOf = (binding: KubeObject): readonly JsonValue[] => {
  const actions = mapOf(binding.spec).validationActions;
  return Array.isArray(actions) ? actions : [];
};
