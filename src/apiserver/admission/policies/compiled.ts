import { mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import {
  type Bindings,
  CONDITIONS_BUDGET,
  Evaluator,
  type Expression,
  ExpressionCompiler,
} from '../../../machinery/cel/expressions.ts';
import { type MatchCondition, readConditions, type Verdict } from '../../../machinery/cel/match-conditions.ts';
import type { Attributes } from '../../context/context.ts';
import { askConditions } from '../conditions.ts';
import { conditionBindings } from './inputs.ts';

/** What validating and mutating policies have in common once compiled. */
export interface Compiled {
  name: string;
  conditions: readonly MatchCondition[];
  variables: ReadonlyMap<string, Expression>;
  /** Whether the namespace has to be read for it. */
  usesNamespace: boolean;
}

/** A compiler that knows a policy's variables, and the policy's conditions. */
export function startPolicy(policy: KubeObject) {
  const spec: JsonObject = mapOf(policy.spec);
  const compiler = new ExpressionCompiler({ params: spec.paramKind !== undefined, composed: true, stored: true });
  for (const { name, expression } of objects(spec.variables)) {
    compiler.addVariable(text(name), text(expression), true);
  }
  const { name = '' } = policy.metadata;
  return { name, spec, compiler, conditions: readConditions(spec.matchConditions, compiler) };
}

/** Whether a policy's conditions hold; they see no namespace. */
export function conditionsHold(
  { name, conditions, variables }: Compiled,
  bindings: Bindings,
  attributes: Attributes,
  row: Resource,
): Verdict {
  if (conditions.length === 0) return { matches: true };
  const evaluator = new Evaluator(conditionBindings(bindings, attributes, row), variables, CONDITIONS_BUDGET);
  return askConditions(conditions, evaluator, attributes, { name, kind: 'policy', type: 'validate' });
}
