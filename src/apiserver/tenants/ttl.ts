import { parseDuration } from '../request/numbers.ts';
import type { ClusterObject, ClusterSpec } from './cluster-resource.ts';

/** For an update to `spec` whose new TTL has ended already. */
export function expiryWarning(
  { metadata, spec: old }: ClusterObject,
  spec: ClusterSpec,
  now: Date,
): string | undefined {
  const { name, creationTimestamp } = metadata;
  const ttl = spec.ttl === undefined || spec.ttl === old.ttl || spec.deletionProtection ? '' : parseDuration(spec.ttl);
  if (typeof ttl !== 'number' || ttl < 1000 || Date.parse(creationTimestamp!) + ttl > now.getTime()) return undefined;
  return `this deletes cluster ${name} at once: its TTL of ${spec.ttl} counts from its creation at ${creationTimestamp}.`;
}
