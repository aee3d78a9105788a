import type { JsonObject, JsonValue, KubeObject } from '../api/object.ts';
import { has, nonNegative, oneOf, part } from '../meta/checks.ts';
import { causes, type StatusCause } from '../status/status.ts';
import { conditionErrors } from './shared/conditions.ts';
import { labelSelectorErrors } from './shared/label-selector.ts';
import type { Validator } from './shared/validator.ts';
import { atMostAll, intOrPercent } from './workloads.ts';

/** Causes in a number or percentage of pods, of which there is no more than all. */
function shareFaults(value: JsonValue | undefined, at: string): StatusCause[] {
  return [...intOrPercent(value, at), ...atMostAll(value, at)];
}

/** The spec as upstream shows it: all fields, under the names of its internal type. */
const shown = (spec: JsonObject) => ({
  MinAvailable: spec.minAvailable ?? null,
  Selector: spec.selector ?? null,
  MaxUnavailable: spec.maxUnavailable ?? null,
  UnhealthyPodEvictionPolicy: spec.unhealthyPodEvictionPolicy ?? null,
});

function validateBudget(object: KubeObject): StatusCause[] {
  const spec = part(object, 'spec');
  const out: StatusCause[] = [];
  if (has(spec, 'minAvailable') && has(spec, 'maxUnavailable')) {
    out.push(causes.invalid('spec', shown(spec), 'minAvailable and maxUnavailable cannot be both set'));
  }
  out.push(
    ...shareFaults(spec.minAvailable, 'spec.minAvailable'),
    ...shareFaults(spec.maxUnavailable, 'spec.maxUnavailable'),
    ...labelSelectorErrors(spec.selector, 'spec.selector'),
  );
  if (has(spec, 'unhealthyPodEvictionPolicy')) {
    const known = ['AlwaysAllow', 'IfHealthyBudget'];
    out.push(...oneOf(spec.unhealthyPodEvictionPolicy, 'spec.unhealthyPodEvictionPolicy', known));
  }
  return out;
}

const COUNTS: readonly string[] = ['disruptionsAllowed', 'currentHealthy', 'desiredHealthy', 'expectedPods'];

/** Pod disruption budgets. */
export const policyValidators: readonly [string, Validator][] = [
  ['policy/poddisruptionbudgets', { create: validateBudget }],
  [
    'policy/poddisruptionbudgets/status',
    {
      update: (object) => {
        const status = part(object, 'status');
        return [...conditionErrors(status, 'status'), ...nonNegative(status, 'status', COUNTS)];
      },
    },
  ],
];
