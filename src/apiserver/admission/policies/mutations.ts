import { mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { mergeConfiguration } from '../../../machinery/apply/apply-configuration.ts';
import type { KindType } from '../../../machinery/apply/kind-type.ts';
import { compiledPerRelease } from '../../../machinery/cel/compiled.ts';
import { MAX_REQUEST } from '../../../machinery/cel/declarations.ts';
import {
  type Bindings,
  Evaluator,
  type Expression,
  type ExpressionCompiler,
  OutOfBudget,
  POLICY_BUDGET,
} from '../../../machinery/cel/expressions.ts';
import { applyConfigurationOf, jsonPatchOf } from '../../../machinery/cel/mutation.ts';
import type { Value } from '../../../machinery/cel/values.ts';
import { spendOnTree } from '../../../machinery/meta/tree-size.ts';
import { applyOperations, PatchFault } from '../json-patches.ts';
import { type Compiled, startPolicy } from './compiled.ts';

/** One MutatingAdmissionPolicy, compiled, and what its mutations make of an object. */

export interface Mutation {
  expression: Expression;
  /** What the expression's value makes of an object of a kind. Throws a {@link MutationFault}. */
  apply: (value: Value, object: KubeObject, kind: KindType) => JsonObject;
}

export interface CompiledMutations extends Compiled {
  mutations: readonly Mutation[];
}

/** Why a mutation cannot be made; the failure policy decides. */
export class MutationFault extends Error {}

/** Whether upstream's types for merging know a kind; they know no scales and no options of connections. */
const isMerged = (apiVersion: unknown, kind: unknown) =>
  kind !== 'Scale' && !(apiVersion === 'v1' && String(kind).endsWith('Options'));

/** What upstream cannot merge only JSON patches can change. */
function applyConfiguration(value: Value, object: KubeObject, kind: KindType): JsonObject {
  const made = applyConfigurationOf(value);
  if ('error' in made) throw new MutationFault(made.error);
  const { apiVersion, kind: name } = object;
  if (!isMerged(apiVersion, name)) {
    const type = `${String(apiVersion).includes('/') ? '' : '/'}${apiVersion}, Kind=${name}`;
    const why = `failed to convert patch object to typed object: no corresponding type for ${type}`;
    throw new MutationFault(`error applying patch: ${why}`);
  }
  const merged = mergeConfiguration(kind, object, { ...mapOf(made.value), apiVersion, kind: name } as JsonObject);
  if ('error' in merged) throw new MutationFault(`error applying patch: ${merged.error}`);
  return merged.value;
}

function applyJsonPatch(value: Value, object: KubeObject): JsonObject {
  const made = jsonPatchOf(value);
  if ('error' in made) throw new MutationFault(made.error);
  try {
    return applyOperations(object, made.value);
  } catch (error) {
    if (!(error instanceof PatchFault)) throw error;
    if (error.isTest) return object;
    throw new MutationFault(`JSON Patch: ${error.message}`);
  }
}

function compileMutation(mutation: JsonObject, compiler: ExpressionCompiler): Mutation {
  const source = (key: string) => text(mapOf(mutation[key]).expression);
  if (mutation.patchType === 'JSONPatch') {
    return { expression: compiler.compileMutation(source('jsonPatch'), ['list(JSONPatch)']), apply: applyJsonPatch };
  }
  return { expression: compiler.compileMutation(source('applyConfiguration'), ['Object']), apply: applyConfiguration };
}

function compile(policy: KubeObject): CompiledMutations {
  const { name, spec, compiler, conditions } = startPolicy(policy);
  const mutations = objects(spec.mutations).map((mutation) => compileMutation(mutation, compiler));
  const all = [...compiler.variables.values(), ...mutations.map(({ expression }) => expression)];
  const usesNamespace = all.some((expression) => expression.usesNamespace);
  return { name, conditions, variables: compiler.variables, mutations, usesNamespace };
}

export const compiledMutations = compiledPerRelease(compile);

/** Steps for each value of an object, to merge into it and to decode and compare the result. */
const VALUE_STEPS = 100;

/** The object after a mutation. Throws a {@link MutationFault}. */
export function mutated(mutation: Mutation, value: Value, object: KubeObject, kind: KindType): JsonObject {
  spendOnTree(object, VALUE_STEPS, 1 / 2);
  const result = mutation.apply(value, object, kind);
  if (spendOnTree(result, VALUE_STEPS, 1 / 2).bytes <= MAX_REQUEST) return result;
  throw new MutationFault(`the mutated object is larger than ${MAX_REQUEST} bytes`);
}

/** The value that a mutation's expression makes. Throws a {@link MutationFault}. */
export function valueMadeBy({ expression }: Mutation, { variables }: CompiledMutations, bindings: Bindings): Value {
  if (expression.program === undefined) throw new MutationFault(expression.error);
  try {
    const result = new Evaluator(bindings, variables, POLICY_BUDGET).evaluate(expression);
    if ('error' in result) throw new MutationFault(result.error);
    return result.value;
  } catch (error) {
    throw error instanceof OutOfBudget ? new MutationFault(error.message) : error;
  }
}
