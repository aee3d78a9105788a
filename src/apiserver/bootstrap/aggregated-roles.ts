import { at, list, objects } from '../../machinery/api/fields.ts';
import { matchesLabelSelector } from '../../machinery/api/label-selector.ts';
import type { JsonValue, KubeObject } from '../../machinery/api/object.ts';

export const AGGREGATION_MANAGER = 'clusterrole-aggregation-controller';

/** The rules that the aggregation loop arrives at. Only for the built-in roles, which have no cycles. */
export function aggregatedRules(role: KubeObject, roles: readonly KubeObject[]): JsonValue[] {
  if (role.aggregationRule === undefined) return list(role.rules);
  const rules = objects(at(role, 'aggregationRule', 'clusterRoleSelectors'))
    .flatMap((selector) => roles.filter(({ metadata }) => matchesLabelSelector(selector, metadata.labels ?? {})))
    .flatMap((selected) => aggregatedRules(selected, roles));
  return [...new Map(rules.map((rule) => [JSON.stringify(rule), rule])).values()];
}
