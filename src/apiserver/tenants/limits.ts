/** Defaults and validation of a Cluster's `spec.limits` and `spec.egress`. */
import { formatQuantity, QuantityError, unitsOf } from '../../machinery/api/quantity.ts';
import { causes, type StatusCause } from '../../machinery/status/status.ts';
import { type ClusterTraits, traitsOfName } from '../../protocol/cluster-traits.ts';
import { MAX_QUOTA_BYTES, MIN_QUOTA_BYTES } from '../../protocol/groups/replica-settings.ts';
import { durationMilliseconds } from '../config/authz/configuration.ts';
import { MAX_SIMULATED_NODES } from '../config/fields/workloads.ts';
import type { Config } from '../config/index.ts';
import type { Limits, Restrictions } from '../config/restrictions.ts';
import { isDestinationRule } from '../outbound/destinations.ts';
import type { ClusterLimits, ClusterSpec } from './cluster-resource.ts';

type RestrictionSpec = Pick<ClusterSpec, 'limits' | 'egress'>;
type LimitedSpec = Pick<ClusterSpec, 'limits' | 'settings' | 'snapshots'>;

export const DAY_MS = 86_400_000;
/** Room for the default seven snapshots of a full cluster, which encryption makes a third larger. */
const SNAPSHOT_STORAGE_FACTOR = 10;

export const DEFAULTS: Limits = {
  storage: 1 << 30,
  requestsPerSecond: 200,
  watches: 4_000,
  policySize: 16 << 20,
  controllerWritesPerHour: 30_000,
  simulatedNodes: 100,
  snapshotStorage: SNAPSHOT_STORAGE_FACTOR * 2 ** 30,
  snapshotsPerDay: 288,
  auditBytesPerHour: 256 << 20,
  ingressRequestsPerSecond: 500,
};
export const LIMIT_NAMES = Object.keys(DEFAULTS) as (keyof Limits)[];
const UNLIMITED: Limits = { ...DEFAULTS, ...Object.fromEntries(LIMIT_NAMES.map((name) => [name, Infinity])) };
const RANGES: Record<keyof Limits, [least: number, most: number, expected: string]> = {
  storage: [MIN_QUOTA_BYTES, MAX_QUOTA_BYTES, 'a quantity from 4Mi to 8Gi'],
  requestsPerSecond: [1, 1_000_000, 'an integer from 1 to 1000000'],
  watches: [1, 1_000_000, 'an integer from 1 to 1000000'],
  policySize: [1 << 20, 48 << 20, 'a quantity from 1Mi to 48Mi'],
  controllerWritesPerHour: [1, 1_000_000_000, 'an integer from 1 to 1000000000'],
  simulatedNodes: [0, MAX_SIMULATED_NODES, `an integer from 0 to ${MAX_SIMULATED_NODES}`],
  snapshotStorage: [1 << 20, 16 * 2 ** 40, 'a quantity from 1Mi to 16Ti'],
  snapshotsPerDay: [0, 86_400, 'an integer from 0 to 86400'],
  auditBytesPerHour: [64 << 10, 2 ** 40, 'a quantity from 64Ki to 1Ti'],
  ingressRequestsPerSecond: [1, 1_000_000, 'an integer from 1 to 1000000'],
};
/** The rules travel in a header of every outbound call. */
const MAX_EGRESS_RULES = 64;
const EGRESS_RULE =
  'must be a host name, *.domain, IP address or CIDR with an optional port, such as 10.0.0.0/8:443 or [fd00::/8]:443';

export const formatBytes = (bytes: number): string =>
  bytes === Infinity ? 'unlimited' : formatQuantity({ unscaled: BigInt(bytes), exponent: 0, format: 'BinarySI' });
export const limitCause = (name: keyof Limits): StatusCause[] => [
  { reason: 'ClusterLimitExceeded', field: `spec.limits.${name}` },
];

/** NaN for text that is not a quantity. */
export function amountOf(value: string | number): number {
  try {
    return typeof value === 'number' ? value : Number(unitsOf(value, 0));
  } catch (error) {
    if (error instanceof QuantityError) return Number.NaN;
    throw error;
  }
}

function resolve(given: ClusterLimits | undefined, defaults: Limits): Limits {
  const limits = { ...defaults };
  for (const name of LIMIT_NAMES) limits[name] = amountOf(given?.[name] ?? defaults[name]);
  if (given?.snapshotStorage === undefined && defaults.snapshotStorage < Infinity)
    limits.snapshotStorage = SNAPSHOT_STORAGE_FACTOR * limits.storage;
  return limits;
}

/** What a spec asks for, of the limits that cap another of its fields. */
export const demandOf = ({ settings, snapshots }: LimitedSpec): Pick<Limits, 'simulatedNodes' | 'snapshotsPerDay'> => ({
  simulatedNodes: Number(settings?.simulatedNodes ?? 0),
  snapshotsPerDay: Math.ceil(DAY_MS / (durationMilliseconds(snapshots?.interval ?? '') ?? Infinity)),
});

/**
 * The limits in force. The operator's own clusters have only those that are set. A default gives way to the field that it
 * caps: admission has checked that field, or an earlier release stored it.
 */
export function limitsOf(spec: LimitedSpec, isOperators: boolean): Limits {
  if (isOperators) return resolve(spec.limits, UNLIMITED);
  const demand = demandOf(spec);
  return resolve(spec.limits, {
    ...DEFAULTS,
    simulatedNodes: Math.max(DEFAULTS.simulatedNodes, demand.simulatedNodes),
    snapshotsPerDay: Math.max(DEFAULTS.snapshotsPerDay, demand.snapshotsPerDay),
  });
}

export function restrict(
  config: Config,
  spec: RestrictionSpec & Pick<Restrictions, 'owner'>,
  { limitedByDefault, limitsPerUser, trusted }: ClusterTraits = traitsOfName(config.tenant.name),
): Config & Restrictions {
  const settings = { simulatedNodes: config.simulatedNodes };
  const limits = limitsOf({ limits: spec.limits ?? {}, settings }, !limitedByDefault);
  const allow = spec.egress?.allow ?? (trusted ? undefined : []);
  return {
    ...config,
    simulatedNodes: Math.min(config.simulatedNodes, limits.simulatedNodes),
    workloadControllers: config.workloadControllers || config.simulatedNodes > limits.simulatedNodes,
    storageQuotaBytes: Math.min(config.storageQuotaBytes, limitsPerUser ? Infinity : limits.storage),
    ...((limitsPerUser || LIMIT_NAMES.some((name) => limits[name] !== Infinity)) && { limits }),
    ...(limitsPerUser && { limitsPerUser }),
    ...(spec.owner !== undefined && { owner: spec.owner }),
    ...(allow && { egress: { tenant: config.tenant.uid, allow } }),
  };
}

/** Whether any limit is higher than before. A missing limit counts as its default. */
export function raisesLimits(
  before: ClusterLimits | undefined,
  after: ClusterLimits | undefined,
  defaultsBefore: Limits = DEFAULTS,
  defaultsAfter: Limits = DEFAULTS,
): boolean {
  const [from, to] = [resolve(before, defaultsBefore), resolve(after, defaultsAfter)];
  return LIMIT_NAMES.some((name) => to[name] > from[name]);
}

export function restrictionErrors({ limits, egress }: RestrictionSpec): StatusCause[] {
  const errors: StatusCause[] = [];
  for (const name of LIMIT_NAMES) {
    const [amount, [least, most, expected]] = [amountOf(limits?.[name] ?? DEFAULTS[name]), RANGES[name]];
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
