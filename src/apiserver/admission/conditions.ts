import type { Evaluator } from '../../machinery/cel/expressions.ts';
import { type MatchCondition, matchConditions, type Verdict } from '../../machinery/cel/match-conditions.ts';
import type { Attributes } from '../context/context.ts';
import type { ConditionOwner } from '../metrics/admission-metrics.ts';

/** Asks the match conditions of a webhook or policy about a request, and counts it in the metrics. */
export function askConditions(
  conditions: readonly MatchCondition[],
  evaluator: Evaluator,
  { ctx, operation }: Attributes,
  owner: Omit<ConditionOwner, 'operation'>,
): Verdict {
  const started = Date.now();
  let errors = 0;
  const verdict = matchConditions(conditions, evaluator, () => errors++);
  ctx.admissionMetrics.conditions({ ...owner, operation }, (Date.now() - started) / 1000, errors);
  return verdict;
}
