/** Counts the devices of ResourceClaims as extended resources. */
import { builtinRow } from '../apiserver/admission/lookup.ts';
import { isInScopes } from '../apiserver/admission/quota/charge.ts';
import { isExtendedRequest, overdueAfter, pods } from '../apiserver/admission/quota/pods.ts';
import { resourceClaims } from '../apiserver/admission/quota/resource-claims.ts';
import { collectionPrefix } from '../apiserver/resources/keys.ts';
import {
  claimNameOf,
  entriesOfClass,
  extendedUsage,
  type PodClaim,
  podClaimOf,
} from '../machinery/api/extended-resource-claims.ts';
import type { KubeObject } from '../machinery/api/object.ts';
import { releaseOf } from '../machinery/api/releases.ts';
import { addInto, only, type ResourceList } from '../machinery/api/resource-lists.ts';
import type { ControllerClient } from './runtime/client.ts';
import { readView } from './runtime/views.ts';

const podResource = builtinRow('v1', 'pods');
const claimResource = builtinRow('resource.k8s.io/v1', 'resourceclaims');
const deviceClasses = builtinRow('resource.k8s.io/v1', 'deviceclasses');

/** What the pod of each claim is charged already. */
async function usageOfPods(
  cluster: ControllerClient,
  namespace: string,
  claims: PodClaim[],
): Promise<Map<PodClaim, ResourceList>> {
  const usage = new Map<PodClaim, ResourceList>();
  if (claims.length === 0) return usage;
  const { config } = cluster.connection;
  const summaries = await readView(cluster, {
    name: 'extended resources',
    version: releaseOf(config),
    resource: podResource,
    filter: { namespace },
    summarize: (pod) => {
      const all = pods.usage(pod, new Date(0), config);
      const entries = Object.keys(all).filter(isExtendedRequest);
      if (entries.length === 0) return undefined;
      return { uid: pod.metadata.uid, claim: claimNameOf(pod), until: overdueAfter(pod), used: only(all, entries) };
    },
  });
  const seen = new Set<string>();
  for (const claim of claims.toSorted((a, b) => (a.rank < b.rank ? -1 : 1))) {
    const isFirst = !seen.has(claim.podUid);
    seen.add(claim.podUid);
    const pod = summaries.get(`${collectionPrefix(podResource, namespace, [])}${claim.podName}`);
    if (pod?.uid !== claim.podUid || cluster.now > (pod.until ?? Infinity)) continue;
    if (pod.claim === '' ? isFirst : pod.claim === claim.name) usage.set(claim, pod.used);
  }
  return usage;
}

/** What claims add to these entries of a quota, beyond the requests of pods. */
export async function countDevices(
  cluster: ControllerClient,
  quota: KubeObject,
  entries: readonly string[],
): Promise<ResourceList> {
  if (!entries.some(isExtendedRequest) || !isInScopes(resourceClaims, quota, { metadata: {} })) return {};
  const { namespace = '' } = quota.metadata;
  const name = 'extended resources';
  const classView = await readView(cluster, { name, resource: deviceClasses, filter: {}, summarize: entriesOfClass });
  const classes = new Map(classView.values());
  const counted = [...new Set([...classes.values()].flat()).intersection(new Set(entries))];
  if (counted.length === 0) return {};
  const claims = await readView(cluster, {
    name,
    resource: claimResource,
    filter: { namespace },
    summarize: (claim) => ({ devices: resourceClaims.usage(claim, new Date(0), undefined), forPod: podClaimOf(claim) }),
  });
  const ofPods = await usageOfPods(
    cluster,
    namespace,
    [...claims.values()].flatMap(({ forPod }) => forPod ?? []),
  );
  const total: ResourceList = {};
  for (const { devices, forPod } of claims.values())
    addInto(total, extendedUsage(devices, classes, (forPod && ofPods.get(forPod)) ?? {}));
  return only(total, counted);
}
