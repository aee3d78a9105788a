import { objectAt, objectsAt } from '../../../machinery/api/fields.ts';
import { deepEqual, type KubeObject } from '../../../machinery/api/object.ts';
import { assign, type StrategyHooks } from './hooks.ts';

/** The label by which v1 shows the empty selector of the removed v1beta1, which matched no pod. */
const LEGACY_LABEL = 'pdb.kubernetes.io/deprecated-v1beta1-empty-selector-match';
const MATCH_NONE = { matchExpressions: [{ key: LEGACY_LABEL, operator: 'Exists' }] };

function dropLegacyLabel(budget: KubeObject): void {
  const selector = objectAt(objectAt(budget, 'spec'), 'selector');
  const expressions = objectsAt(selector, 'matchExpressions');
  const kept = expressions.filter(({ key }) => key !== LEGACY_LABEL);
  if (kept.length === expressions.length || deepEqual(selector, MATCH_NONE)) return;
  assign(selector, 'matchExpressions', kept.length > 0 ? kept : undefined);
}

export const disruptionBudgetHooks: StrategyHooks = {
  prepareForCreate: dropLegacyLabel,
  prepareForUpdate: dropLegacyLabel,
};
