/** The rules for a Cluster beyond its schema, which has been checked before. */

import { durationMilliseconds } from '../../../apiserver/config/authz/configuration.ts';
import { expressionLimitError } from '../../../apiserver/config/expression-limits.ts';
import { advertiseError, serviceRanges } from '../../../apiserver/config/fields/network.ts';
import { normalizeLines } from '../../../apiserver/config/text.ts';
import {
  type ClusterObject,
  type ClusterSpec,
  isBuiltIn,
  isDeletionProtected,
  isReady,
  isReplicaId,
  LOST_REPLICAS_ANNOTATION,
  protectionRemedy,
} from '../../../apiserver/tenants/cluster-resource.ts';
import { restrictionErrors } from '../../../apiserver/tenants/limits.ts';
import { MAX_SETTINGS_BYTES } from '../../../apiserver/tenants/management.ts';
import { frontProxyChangeError, tenantSettingsError } from '../../../apiserver/tenants/settings.ts';
import type { Deployment } from '../../../apiserver/tenants/tenant.ts';
import { isShardedBy, unshardable } from '../../../keyspace/shared/shards.ts';
import { at, text } from '../../../machinery/api/fields.ts';
import { deepEqual, type JsonObject, type JsonValue } from '../../../machinery/api/object.ts';
import { isRelease, RELEASES } from '../../../machinery/api/releases.ts';
import { estimateValues, MAX_VALUES, treeSize } from '../../../machinery/codec/limits.ts';
import { dnsLabelErrors } from '../../../machinery/meta/names.ts';
import { causes, type StatusCause } from '../../../machinery/status/status.ts';
import { LOCATIONS_WITHIN } from '../../../protocol/groups/placement.ts';
import { jsonBytes } from '../../../util/json-bytes.ts';
import { scheduleRefusal } from '../../jurisdiction.ts';
import { OFFLINE_NODES } from '../../nodes/conditions.ts';

const MIN_TTL_MS = 1_000;
const MAX_TTL_HOURS = 87_600;
const MAX_ABAC_LINES = 5_000;
const MAX_SETTINGS_VALUES = 10_000;
/** Values that an update may add to stored settings that have more. */
const SMALL_CHANGE = 100;
export const RANGE_FIELD = 'spec.settings.serviceClusterIPRange';

export const differs = (a: unknown, b: unknown): boolean => !deepEqual(a as JsonValue, b as JsonValue);

export function nameErrors(name: string): StatusCause[] {
  const errors = isBuiltIn(name) ? ['this name is reserved for a built-in cluster'] : dnsLabelErrors(name);
  return errors.map((error) => causes.invalid('metadata.name', name, error));
}

export function lostReplicaErrors({ metadata }: ClusterObject): StatusCause[] {
  const ids = metadata.annotations?.[LOST_REPLICAS_ANNOTATION];
  if (!ids || ids.split(',').every(isReplicaId)) return [];
  const field = `metadata.annotations[${LOST_REPLICAS_ANNOTATION}]`;
  return [causes.invalid(field, ids, 'must be replica ids separated by commas, such as "3,5" or "3,events/2"')];
}

export function specErrors(cluster: ClusterObject, old: ClusterObject | undefined): StatusCause[] {
  const { spec } = cluster;
  if (spec.version !== undefined && !isRelease(spec.version))
    return [causes.notSupported('spec.version', spec.version, RELEASES)];
  if (spec.settings?.kubernetesVersion !== undefined)
    return [causes.forbidden('spec.settings.kubernetesVersion', 'use spec.version')];
  return [
    ...ttlErrors(cluster),
    ...scheduleErrors(cluster),
    ...(cluster.metadata.name === 'system' && spec.suspended
      ? [causes.forbidden('spec.suspended', '"system" serves the request that would resume it')]
      : []),
    ...nodeErrors(cluster),
    ...locationErrors(spec),
    ...shardErrors(cluster, old),
    ...settingsErrors(cluster, old),
    ...restrictionErrors(spec),
    ...(old === undefined ? [] : changeErrors(spec, old)),
  ];
}

function ttlErrors({ metadata, spec: { ttl } }: ClusterObject): StatusCause[] {
  if (ttl === undefined) return [];
  if (isBuiltIn(metadata.name)) return [causes.forbidden('spec.ttl', 'a built-in cluster cannot expire')];
  return durationErrors('spec.ttl', ttl);
}

function nodeErrors({ metadata: { name }, spec }: ClusterObject): StatusCause[] {
  if (!spec.nodes) return [];
  if (name === 'system') return [causes.forbidden('spec.nodes', '"system" manages the others and takes no nodes')];
  const { settings } = spec;
  if (settings?.simulatedNodes)
    return [causes.forbidden('spec.nodes', 'cannot be combined with simulated nodes, which would take the pods')];
  return settings?.offline === true ? [causes.forbidden('spec.nodes', OFFLINE_NODES)] : [];
}

function scheduleErrors({ metadata, spec: { snapshots } }: ClusterObject): StatusCause[] {
  if (snapshots === undefined) return [];
  if (metadata.name === 'system') return [causes.forbidden('spec.snapshots', '"system" cannot be restored')];
  return durationErrors('spec.snapshots.interval', snapshots.interval);
}

/** A schedule that an earlier release stored may stay as it is. The controller does not run it. */
export function jurisdictionErrors(
  deployment: Deployment,
  { spec }: ClusterObject,
  old: ClusterObject | undefined,
): StatusCause[] {
  const isNew = spec.snapshots !== undefined && differs(spec.snapshots, old?.spec.snapshots);
  const rejection = isNew ? scheduleRefusal(deployment, spec) : undefined;
  return rejection === undefined ? [] : [causes.forbidden('spec.snapshots', rejection)];
}

function durationErrors(field: string, text: string): StatusCause[] {
  const milliseconds = durationMilliseconds(text) ?? 0;
  if (milliseconds >= MIN_TTL_MS && milliseconds <= MAX_TTL_HOURS * 3_600_000) return [];
  return [causes.invalid(field, text, `must be a duration from 1s to ${MAX_TTL_HOURS}h, such as 90m or 48h`)];
}

/** Why the cluster can neither move nor change its shards now. */
function obstacleIn(cluster: ClusterObject): string | undefined {
  if (cluster.metadata.deletionTimestamp !== undefined) return 'cannot be changed while the cluster is being deleted';
  return isReady(cluster)
    ? undefined
    : 'can only be changed while the cluster is ready, and it is still being provisioned';
}

function shardErrors(
  { metadata, spec: { shards, suspended } }: ClusterObject,
  old: ClusterObject | undefined,
): StatusCause[] {
  const field = 'spec.shards';
  if (shards === undefined) return [];
  if (metadata.name === 'system') return [causes.forbidden(field, '"system" has only one shard')];
  const errors = shards.flatMap((resource, i): StatusCause[] => {
    const reason = unshardable(resource);
    return reason === undefined ? [] : [causes.invalid(`${field}[${i}]`, resource, reason)];
  });
  if (errors.length > 0 || old === undefined) return errors;
  const before = old.spec.shards?.map((resource) => ({ resources: [resource] })) ?? old.status?.shards ?? [];
  if (isShardedBy(before, shards)) return [];
  const obstacle = obstacleIn(old);
  if (obstacle !== undefined) return [causes.forbidden(field, obstacle)];
  const remedy = `run "gunwale cluster suspend ${metadata.name}" first`;
  return suspended || old.spec.suspended
    ? []
    : [causes.forbidden(field, `can only be changed while the cluster is suspended: ${remedy}`)];
}

function locationErrors({ jurisdiction, locations = [] }: ClusterSpec): StatusCause[] {
  const allowed = jurisdiction && LOCATIONS_WITHIN[jurisdiction];
  const outside = allowed && locations.find((location) => !allowed.includes(location));
  return outside
    ? [causes.invalid('spec.locations', outside, `jurisdiction ${jurisdiction} has only ${allowed.join(' and ')}`)]
    : [];
}

function settingsErrors(
  { metadata, spec: { settings = {}, version } }: ClusterObject,
  old: ClusterObject | undefined,
): StatusCause[] {
  if (Object.keys(settings).length === 0 || (old !== undefined && !differs(settings, old.spec.settings))) return [];
  if (metadata.name === 'default') {
    if (old?.status?.protections !== undefined && onlyLiftsProtections(settings)) return [];
    const why = 'set the settings of "default" with the flags of "gunwale deploy" or "gunwale start"';
    return [causes.forbidden('spec.settings', why)];
  }
  if (jsonBytes(settings).length > MAX_SETTINGS_BYTES)
    return [causes.forbidden('spec.settings', `may be at most ${MAX_SETTINGS_BYTES} bytes as JSON`)];
  const stored = treeSize((old?.spec.settings ?? {}) as JsonValue).values;
  if (
    treeSize(settings as JsonValue).values >
    (stored > MAX_SETTINGS_VALUES ? stored + SMALL_CHANGE : MAX_SETTINGS_VALUES)
  )
    return [
      causes.forbidden('spec.settings', `may have at most ${MAX_SETTINGS_VALUES} values (maps, lists and scalars)`),
    ];
  const { auditPolicy } = settings;
  const isNewPolicy = typeof auditPolicy === 'string' && auditPolicy !== old?.spec.settings?.auditPolicy;
  if (isNewPolicy && estimateValues(new TextEncoder().encode(auditPolicy)) >= MAX_VALUES)
    return [causes.forbidden('spec.settings.auditPolicy', `may have at most ${MAX_VALUES} lines, maps and list items`)];
  if (abacLines(settings) > Math.max(MAX_ABAC_LINES, abacLines(old?.spec.settings)))
    return [causes.forbidden('spec.settings.authorization.abacPolicy', `may have at most ${MAX_ABAC_LINES} lines`)];
  const kubernetesVersion = version ?? old?.status?.version;
  const error =
    tenantSettingsError(settings, kubernetesVersion) ??
    frontProxyChangeError(settings, old?.spec.settings) ??
    expressionLimitError({ ...settings, kubernetesVersion }, old?.spec.settings);
  // The value is left out because it may hold secrets.
  if (error !== undefined)
    return [{ reason: 'FieldValueInvalid', field: 'spec.settings', message: `Invalid value: ${error}` }];
  const mismatch = advertiseError(settings);
  if (mismatch !== undefined)
    return [causes.invalid('spec.settings.advertiseAddress', settings.advertiseAddress, mismatch)];
  const ranges = rangesOf(settings);
  if (old === undefined || rangesOf(old.spec.settings).every((range, i) => range === ranges[i])) return [];
  return [causes.forbidden(RANGE_FIELD, 'field is immutable, except that a range of the other IP family may be added')];
}

function onlyLiftsProtections({ flags: _, ...settings }: Record<string, unknown>): boolean {
  const lifts = [
    { offline: false },
    { skipSimulatedWebhooks: false },
    { authentication: { anonymous: { enabled: true } } },
    { authentication: { anonymous: { enabled: true, conditions: [] } } },
  ];
  return Object.entries(settings).every(([name, value]) => lifts.some((lift) => !differs(lift, { [name]: value })));
}

function abacLines(settings: ClusterSpec['settings']): number {
  const policy = text(at(settings as JsonObject | undefined, 'authorization', 'abacPolicy'));
  return normalizeLines(policy).trimEnd().split('\n').length;
}

const rangesOf = (settings: ClusterSpec['settings']): string[] =>
  serviceRanges(String(settings?.serviceClusterIPRange ?? ''));

function changeErrors(spec: ClusterSpec, old: ClusterObject): StatusCause[] {
  const rejectChange = (fields: (keyof ClusterSpec)[], why: string): StatusCause[] =>
    fields
      .filter((field) => differs(spec[field], old.spec[field]))
      .map((field) => causes.forbidden(`spec.${field}`, why));
  const obstacle = obstacleIn(old);
  const errors = rejectChange(['from', 'jurisdiction'], 'field is immutable');
  if (old.spec.nodes && !spec.nodes && isDeletionProtected(old))
    errors.push(
      causes.forbidden('spec.nodes', `0 would erase the volumes of a protected cluster: ${protectionRemedy(old)}`),
    );
  if (old.metadata.name === 'system')
    errors.push(...rejectChange(['replicas', 'locations', 'egress'], 'cannot be changed for "system"'));
  else if (obstacle !== undefined) errors.push(...rejectChange(['replicas', 'locations'], obstacle));
  return errors;
}
