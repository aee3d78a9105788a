/**
 * Resources whose stored form depends on the release or gates that wrote it. kube-apiserver decodes and defaults every
 * object that it reads. Gunwale copies stored bytes, except for these.
 */
import { type Features, type Gate, isEnabled } from './features.ts';

/** By `group/resource`: the gate that adds a default, or `true` for a field that only some releases have. */
const VARYING: ReadonlyMap<string, Gate | true> = new Map<string, Gate | true>([
  ['apps/statefulsets', 'MaxUnavailableStatefulSet'],
  ['autoscaling/horizontalpodautoscalers', true],
  ['storage.k8s.io/csidrivers', 'VolumeLimitScaling'],
  ['storage.k8s.io/csinodes', true],
]);

/** The features under which a resource's records get their defaults again; undefined if its bytes can be copied. */
export function featuresOnRead(group: string, resource: string, features: Features): Features | undefined {
  const cause = VARYING.get(`${group}/${resource}`);
  if (cause === undefined || (cause !== true && !isEnabled(features, cause))) return undefined;
  return { kubernetesVersion: features.kubernetesVersion, ...(cause !== true && { featureGates: { [cause]: true } }) };
}
