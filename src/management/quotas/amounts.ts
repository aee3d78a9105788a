/** What a quota allows and what a cluster takes of it, as numbers. */
import { durationMilliseconds } from '../../apiserver/config/authz/configuration.ts';
import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { amountOf, limitsOf } from '../../apiserver/tenants/limits.ts';
import { type OwnerQuotaSpec, UNLIMITED_TTL } from '../../apiserver/tenants/owner-quota.ts';

const SUMMED = ['clusters', 'replicas', 'nodes', 'storage', 'creationsPerDay'] as const;
export const DIMENSIONS = [...SUMMED, 'maxTTL'] as const;
export type Dimension = (typeof DIMENSIONS)[number];
/** Storage in bytes, the TTL in ms. */
export type Amounts = Record<Dimension, number>;

export const NOTHING: Readonly<Amounts> = {
  clusters: 0,
  replicas: 0,
  nodes: 0,
  storage: 0,
  creationsPerDay: 0,
  maxTTL: 0,
};

const summed = (amount: (name: Dimension) => number): Amounts => ({
  ...NOTHING,
  ...Object.fromEntries(SUMMED.map((name) => [name, amount(name)])),
});

export const plus = (a: Amounts, b: Amounts): Amounts => summed((name) => a[name] + b[name]);

export const increase = (before: Amounts, after: Amounts): Amounts =>
  summed((name) => Math.max(0, after[name] - before[name]));

/** Undefined if the quota does not set it, NaN if it is invalid. */
export function limitOf(spec: OwnerQuotaSpec, dimension: Dimension): number | undefined {
  const value = spec[dimension];
  if (typeof value !== 'string') return value;
  if (dimension === 'storage') return amountOf(value);
  return value === UNLIMITED_TTL ? Infinity : (durationMilliseconds(value) ?? Number.NaN);
}

/** Lowering the storage limit of a full cluster frees nothing, so a larger size counts instead. */
export function amountsOf({ spec, status }: ClusterObject): Amounts {
  // Each shard has the whole limit. One that is being removed still counts.
  const groups = 1 + Math.max(spec.shards?.length ?? 0, status?.shards?.length ?? 0);
  const size = Object.values(status?.shardSizes ?? {}).reduce((sum, bytes) => sum + bytes, status?.sizeBytes ?? 0);
  return {
    clusters: 1,
    replicas: groups * (spec.replicas ?? 0),
    nodes: spec.nodes ?? 0,
    storage: Math.max(groups * limitsOf(spec, false).storage, size),
    creationsPerDay: 0,
    maxTTL: durationMilliseconds(spec.ttl ?? '') ?? Infinity,
  };
}
