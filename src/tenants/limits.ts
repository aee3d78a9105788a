/** Defaults and validation of a Cluster's `spec.limits` and `spec.egress`. */
import { QuantityError, unitsOf } from '../api/quantity.ts';
import { MAX_SIMULATED_NODES } from '../config/fields/workloads.ts';
import type { Config } from '../config/index.ts';
import type { Limits, Restrictions } from '../config/restrictions.ts';
import { isDestinationRule } from '../outbound/destinations.ts';
import { MAX_QUOTA_BYTES, MIN_QUOTA_BYTES } from '../protocol/replica-settings.ts';
import { causes, type StatusCause } from '../status/status.ts';
import type { ClusterLimits, ClusterSpec } from './cluster-resource.ts';

type RestrictionSpec = Pick<ClusterSpec, 'limits' | 'egress'>;

const DEFAULTS: Limits = {
  storage: 1 << 30,
  requestsPerSecond: 200,
  watches: 2_000,
  policySize: 16 << 20,
  controllerWritesPerHour: 50_000,
  simulatedNodes: 100,
};
const NAMES = Object.keys(DEFAULTS) as (keyof Limits)[];
const UNLIMITED: Limits = { ...DEFAULTS, ...Object.fromEntries(NAMES.map((name) => [name, Infinity])) };
const RANGES: Record<keyof Limits, [least: number, most: number, expected: string]> = {
  storage: [MIN_QUOTA_BYTES, MAX_QUOTA_BYTES, 'a quantity from 4Mi to 8Gi'],
  requestsPerSecond: [1, 1_000_000, 'an integer from 1 to 1000000'],
  watches: [1, 1_000_000, 'an integer from 1 to 1000000'],
  policySize: [1 << 20, 48 << 20, 'a quantity from 1Mi to 48Mi'],
  controllerWritesPerHour: [1, 1_000_000_000, 'an integer from 1 to 1000000000'],
  simulatedNodes: [0, MAX_SIMULATED_NODES, `an integer from 0 to ${MAX_SIMULATED_NODES}`],
};
/** The rules travel in a header of every outbound call. */
const MAX_EGRESS_RULES = 64;
const EGRESS_RULE =
  'must be a host name, *.domain, IP address or CIDR with an optional port, such as 10.0.0.0/8:443 or [fd00::/8]:443';

/** NaN for text that is not a quantity. */
function amountOf(value: string | number): number {
  try {
    return typeof value === 'number' ? value : Number(unitsOf(value, 0));
  } catch (error) {
    if (error instanceof QuantityError) return Number.NaN;
    throw error;
  }
}

function resolve(given: ClusterLimits | undefined, defaults: Limits): Limits {
  const limits = { ...defaults };
  for (const name of NAMES) limits[name] = amountOf(given?.[name] ?? defaults[name]);
  return limits;
}

/** `default` and `system` are the operator's own clusters: they get only the restrictions that are set explicitly. */
export function restrict(
  config: Config,
  spec: RestrictionSpec,
  isOperators: boolean = ['default', 'system'].includes(config.tenant.name),
): Config & Restrictions {
  // Admission checks the setting against the default, so one that is stored stays in force.
  const simulatedNodes = Math.max(DEFAULTS.simulatedNodes, config.simulatedNodes);
  const limits = resolve(spec.limits, isOperators ? UNLIMITED : { ...DEFAULTS, simulatedNodes });
  const allow = spec.egress?.allow ?? (isOperators ? undefined : []);
  return {
    ...config,
    storageQuotaBytes: Math.min(config.storageQuotaBytes, limits.storage),
    ...(NAMES.some((name) => limits[name] !== Infinity) && { limits }),
    ...(allow && { egress: { tenant: config.tenant.uid, allow } }),
  };
}

/** Whether any limit is higher than before. A missing limit counts as its default. */
export function raisesLimits(before: ClusterLimits | undefined, after: ClusterLimits | undefined): boolean {
  const [from, to] = [resolve(before, DEFAULTS), resolve(after, DEFAULTS)];
  return NAMES.some((name) => to[name] > from[name]);
}

export function restrictionErrors({ limits, egress }: RestrictionSpec): StatusCause[] {
  const errors: StatusCause[] = [];
  const amounts = resolve(limits, DEFAULTS);
  for (const name of NAMES) {
    const [amount, [least, most, expected]] = [amounts[name], RANGES[name]];
    if (!Number.isInteger(amount) || amount < least || amount > most)
      errors.push(causes.invalid(`spec.limits.${name}`, limits?.[name], `must be ${expected}`));
  }
  const rules = egress?.allow ?? [];
  if (rules.length > MAX_EGRESS_RULES)
    return [
      ...errors,
      causes.invalid('spec.egress.allow', rules.length, `must have at most ${MAX_EGRESS_RULES} items`),
    ];
  for (const [i, rule] of rules.entries())
    if (!isDestinationRule(rule)) errors.push(causes.invalid(`spec.egress.allow[${i}]`, rule, EGRESS_RULE));
  return errors;
}
