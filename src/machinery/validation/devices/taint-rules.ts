import type { KubeObject } from '../../api/object.ts';
import { has, part, parts, text } from '../../meta/checks.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { conditionErrors } from '../shared/conditions.ts';
import type { Validator } from '../shared/validator.ts';
import { driverNameErrors } from '../volumes/persistent-sources.ts';
import { deviceTaintErrors, dnsLabelCauses, poolNameErrors } from './checks.ts';

const MAX_CONDITIONS = 8;
const SELECTOR_RULES = Object.entries({ driver: driverNameErrors, pool: poolNameErrors, device: dnsLabelCauses });

function validateRule(object: KubeObject): StatusCause[] {
  const spec = part(object, 'spec');
  const selector = part(spec, 'deviceSelector');
  return [
    ...SELECTOR_RULES.flatMap(([key, rule]) =>
      has(selector, key) ? rule(text(selector[key]), `spec.deviceSelector.${key}`) : [],
    ),
    ...deviceTaintErrors(part(spec, 'taint'), 'spec.taint'),
  ];
}

function validateStatus(object: KubeObject): StatusCause[] {
  const status = part(object, 'status');
  const { length } = parts(status, 'conditions');
  const tooMany = length > MAX_CONDITIONS ? [causes.tooMany('status.conditions', length, MAX_CONDITIONS)] : [];
  return [...conditionErrors(status, 'status'), ...tooMany];
}

export const deviceTaintRuleValidators: readonly [string, Validator][] = [
  ['resource.k8s.io/devicetaintrules', { create: validateRule }],
  ['resource.k8s.io/devicetaintrules/status', { update: validateStatus }],
];
