/** Whether a pod may run on a node, as far as the node's labels and taints decide. */
import { type Features, isEnabled } from '../../machinery/api/features.ts';
import { at, mapOf, objects, text, texts } from '../../machinery/api/fields.ts';
import { matchesLabelSelector } from '../../machinery/api/label-selector.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../machinery/api/object.ts';
import { comparedValueErrors, isComparison } from '../../machinery/validation/pods/scheduling.ts';
import { firstByKey } from '../../util/lists.ts';
import { spend } from '../../util/work-meter.ts';

const INTEGER = /^[-+]?\d{1,63}$/;

function meets(requirement: JsonObject, labels: Readonly<Record<string, string>>): boolean {
  const { key, operator, values } = requirement;
  if (operator !== 'Gt' && operator !== 'Lt') return matchesLabelSelector({ matchExpressions: [requirement] }, labels);
  spend(50);
  const [value, bound] = [text(at(labels, text(key))), texts(values)[0] ?? ''];
  if (!INTEGER.test(value) || !INTEGER.test(bound)) return false;
  return operator === 'Gt' ? BigInt(value) > BigInt(bound) : BigInt(value) < BigInt(bound);
}

/** An empty term matches nothing. */
export function matchesNodeTerm(term: JsonObject, { metadata }: KubeObject): boolean {
  const [expressions, fields] = [objects(term.matchExpressions), objects(term.matchFields)];
  spend(10 + expressions.length + fields.length);
  return (
    expressions.length + fields.length > 0 &&
    expressions.every((one) => meets(one, metadata.labels ?? {})) &&
    fields.every((one) => meets(one, { 'metadata.name': metadata.name ?? '' }))
  );
}

/** An absent NodeSelector matches every node. */
export function matchesNodeSelector(selector: JsonValue | undefined, node: KubeObject): boolean {
  if (selector === undefined) return true;
  const terms = objects(mapOf(selector).nodeSelectorTerms);
  spend(terms.length);
  return terms.some((term) => matchesNodeTerm(term, node));
}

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

/** Finds the first toleration of a taint. A node has a key at most once per effect, so all its taints take linear time. */
export function tolerationFinder(
  tolerations: readonly JsonObject[],
  features: Features | undefined,
): (taint: JsonObject) => JsonObject | undefined {
  spend(50 * (1 + tolerations.length));
  const byKey = Map.groupBy(tolerations.keys(), (i) => text(tolerations[i]!.key));
  // Without a key the operator is Exists, so only the effect matters.
  const general = [...firstByKey(byKey.get('') ?? [], (i) => text(tolerations[i]!.effect)).values()].sort(
    (a, b) => a - b,
  );
  return (taint) => {
    const firstOf = (indexes: readonly number[] = []): number =>
      indexes.find((i) => tolerates(tolerations[i]!, taint, features)) ?? tolerations.length;
    return tolerations[Math.min(firstOf(general), firstOf(byKey.get(text(taint.key))))];
  };
}

/** The node's taints with one of these effects that a pod spec does not tolerate. */
export function untoleratedTaints(
  spec: JsonObject,
  node: KubeObject,
  effects: readonly string[],
  features: Features | undefined,
): JsonObject[] {
  const all = objects(at(node, 'spec', 'taints'));
  spend(20 * all.length);
  const taints = all.filter(({ effect }) => effects.includes(text(effect)));
  if (taints.length === 0 || spec.tolerations === undefined) return taints;
  const tolerationOf = tolerationFinder(objects(spec.tolerations), features);
  return taints.filter((taint) => tolerationOf(taint) === undefined);
}
