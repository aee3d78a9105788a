/**
 * The effective settings in a Cluster's status. Its readers may have no right to the settings of the clone's source or of
 * `default`, so only the values that are listed here are shown. Even a webhook's URL can hold a token.
 */

import { SETTING_NAMES } from '../../apiserver/config/index.ts';
import type { ClusterStatus } from '../../apiserver/tenants/cluster-resource.ts';
import { nodeSettings, protectionsOf, type StoredSettings } from '../../apiserver/tenants/settings.ts';
import { shardsOf } from '../../apiserver/tenants/settings-source.ts';
import type { Tenant } from '../../apiserver/tenants/tenant.ts';
import { protectedByRecord } from '../../apiserver/tenants/tenant-config.ts';
import { at, size } from '../../machinery/api/fields.ts';
import { isObject, type JsonObject, type JsonValue } from '../../machinery/api/object.ts';

const HIDDEN = '(hidden)';
/** Of one top-level field, as JSON. Every list and watch of Clusters carries the status. */
const MAX_LENGTH = 4096;

/** `true` shows a whole value. A map shows the booleans and numbers in it, and the fields that it names. */
const SHOWN: JsonObject = {
  admission: { PodSecurity: { defaults: true } },
  admissionPlugins: { enable: true, disable: true },
  auditLogOptions: { format: true, mode: true, truncate: {} },
  authentication: { anonymous: true, signingAlgorithms: true, jwt: { issuer: { url: true, audiences: true } } },
  authorization: { authorizers: { type: true, name: true } },
  clusterCIDR: true,
  controlLoops: true,
  corsAllowedOrigins: true,
  disabledMetrics: true,
  endpointReconcilerType: true,
  featureGates: true,
  hstsDirectives: true,
  ingress: true,
  runtimeConfig: true,
  serviceClusterIPRange: true,
  serviceNodePortRange: true,
};

const isEmpty = (value: JsonValue | undefined): boolean =>
  value === undefined || value === '' || (typeof value === 'object' && size(value) === 0);

function redact(value: JsonValue, shown: JsonValue | undefined): JsonValue {
  if (shown === true || typeof value === 'boolean' || typeof value === 'number') return value;
  if (shown === undefined) return HIDDEN;
  if (Array.isArray(value)) return value.map((item) => redact(item, shown));
  if (!isObject(value)) return HIDDEN;
  const fields = Object.entries(value).filter(([name, field]) => !isEmpty(field) || at(shown, name) === true);
  return Object.fromEntries(fields.map(([name, field]) => [name, redact(field!, at(shown, name))]));
}

export function shardsStatus(
  { source }: Pick<Tenant, 'source'>,
  stored: StoredSettings | undefined,
): Pick<ClusterStatus, 'shards' | 'eventsLeftOut'> {
  const shards = shardsOf(source, stored);
  return { shards: shards.length > 0 ? [...shards] : undefined, eventsLeftOut: stored?.eventsLeftOut };
}

export function settingsStatus(
  { ref, source }: Tenant,
  stored: StoredSettings | undefined,
): Pick<ClusterStatus, 'settings' | 'protections' | 'shards' | 'eventsLeftOut'> {
  const {
    flags: _flags,
    kubernetesVersion: _version,
    ...given
  } = { ...protectedByRecord(ref, source.given(stored), stored), ...nodeSettings(stored) };
  const limit = stored?.limits?.simulatedNodes ?? Infinity;
  if ((given.simulatedNodes ?? 0) > limit) given.simulatedNodes = limit;
  const fields = Object.entries(redact(given as JsonObject, SHOWN) as JsonObject)
    .filter(([name]) => SETTING_NAMES.includes(name))
    .map(([name, value]) => [name, JSON.stringify(value).length > MAX_LENGTH ? '(too large to show)' : value]);
  const protections = protectionsOf(ref.name, stored);
  return {
    settings: Object.fromEntries(fields),
    protections: protections.length > 0 ? protections : undefined,
    ...shardsStatus({ source }, stored),
  };
}
