/** Whether a pod may run on a node, as far as the node's labels and taints decide. */
import { type Features, isEnabled } from '../../machinery/api/features.ts';
import { at, mapOf, objects, text, texts } from '../../machinery/api/fields.ts';
import { matchesLabelSelector } from '../../machinery/api/label-selector.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../machinery/api/object.ts';
import { comparedValueErrors, isComparison } from '../../machinery/validation/pod-scheduling.ts';

const INTEGER = /^[-+]?\d{1,63}$/;

function meets(requirement: JsonObject, labels: Readonly<Record<string, string>>): boolean {
  const { key, operator, values } = requirement;
  if (operator !== 'Gt' && operator !== 'Lt') return matchesLabelSelector({ matchExpressions: [requirement] }, labels);
  const [value, bound] = [text(at(labels, text(key))), texts(values)[0] ?? ''];
  if (!INTEGER.test(value) || !INTEGER.test(bound)) return false;
  return operator === 'Gt' ? BigInt(value) > BigInt(bound) : BigInt(value) < BigInt(bound);
}

/** An empty term matches nothing. */
export function matchesNodeTerm(term: JsonObject, { metadata }: KubeObject): boolean {
  const [expressions, fields] = [objects(term.matchExpressions), objects(term.matchFields)];
  return (
    expressions.length + fields.length > 0 &&
    expressions.every((one) => meets(one, metadata.labels ?? {})) &&
    fields.every((one) => meets(one, { 'metadata.name': metadata.name ?? '' }))
  );
}

/** An absent NodeSelector matches every node. */
export const matchesNodeSelector = (selector: JsonValue | undefined, node: KubeObject): boolean =>
  selector === undefined || objects(mapOf(selector).nodeSelectorTerms).some((term) => matchesNodeTerm(term, node));

/** `nodeSelector` and the required node affinity of a pod spec. */
export const selectsNode = (spec: JsonObject, node: KubeObject): boolean =>
  matchesLabelSelector({ matchLabels: spec.nodeSelector }, node.metadata.labels ?? {}) &&
  matchesNodeSelector(at(spec, 'affinity', 'nodeAffinity', 'requiredDuringSchedulingIgnoredDuringExecution'), node);

const isComparable = (value: string): boolean => comparedValueErrors(value).length === 0;

export function tolerates(toleration: JsonObject, taint: JsonObject, features: Features | undefined): boolean {
  if (text(toleration.effect) !== '' && toleration.effect !== taint.effect) return false;
  if (text(toleration.key) !== '' && toleration.key !== taint.key) return false;
  const operator = text(toleration.operator) || 'Equal';
  const [bound, value] = [text(toleration.value), text(taint.value)];
  if (!isComparison(toleration)) return operator === 'Exists' || (operator === 'Equal' && bound === value);
  if (!isEnabled(features, 'TaintTolerationComparisonOperators') || ![bound, value].every(isComparable)) return false;
  return operator === 'Gt' ? BigInt(value) > BigInt(bound) : BigInt(value) < BigInt(bound);
}

/** The node's taints with one of these effects that a pod spec does not tolerate. */
export const untoleratedTaints = (
  spec: JsonObject,
  node: KubeObject,
  effects: readonly string[],
  features: Features | undefined,
): JsonObject[] =>
  objects(at(node, 'spec', 'taints')).filter(
    (taint) =>
      effects.includes(text(taint.effect)) && !objects(spec.tolerations).some((one) => tolerates(one, taint, features)),
  );
