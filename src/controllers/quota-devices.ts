/** Counts the devices of ResourceClaims as extended resources. */
import { builtinRow } from '../apiserver/admission/lookup.ts';
import { isInScopes } from '../apiserver/admission/quota/charge.ts';
import { allowanceOf, drawsOn, type PodAllowance } from '../apiserver/admission/quota/pod-allowance.ts';
import { isExtendedRequest, overdueAfter } from '../apiserver/admission/quota/pods.ts';
import { resourceClaims } from '../apiserver/admission/quota/resource-claims.ts';
import { collectionPrefix } from '../apiserver/resources/keys.ts';
import { entriesOfClass, extendedUsage, type PodClaim, podClaimOf } from '../machinery/api/extended-resource-claims.ts';
import type { KubeObject } from '../machinery/api/object.ts';
import { releaseOf } from '../machinery/api/releases.ts';
import { addInto, growth, only, type ResourceList } from '../machinery/api/resource-lists.ts';
import type { ControllerClient } from './runtime/client.ts';
import { readView } from './runtime/views.ts';

const podResource = builtinRow('v1', 'pods');
const claimResource = builtinRow('resource.k8s.io/v1', 'resourceclaims');
const deviceClasses = builtinRow('resource.k8s.io/v1', 'deviceclasses');

interface CountedClaim {
  /** By class. */
  devices: ResourceList;
  forPod: PodClaim | undefined;
}

/** The claims that draw on one pod's allowance. */
interface Pool {
  pod: PodAllowance;
  claims: CountedClaim[];
}

async function poolsOf(cluster: ControllerClient, namespace: string, claims: CountedClaim[]): Promise<Pool[]> {
  if (claims.every(({ forPod }) => forPod === undefined)) return [];
  const { config } = cluster.connection;
  const summaries = await readView(cluster, {
    name: 'extended resources',
    version: releaseOf(config),
    resource: podResource,
    filter: { namespace },
    summarize: (object) => {
      const pod = allowanceOf(object, new Date(0), config);
      return Object.keys(pod.amounts).length === 0 ? undefined : { ...pod, until: overdueAfter(object) };
    },
  });
  const byPod = Map.groupBy(claims, ({ forPod }) => {
    // Devices that stay allocated without a consumer are not the pod's.
    if (forPod === undefined || (forPod.isAllocated && !forPod.isReservedForPod)) return undefined;
    const pod = summaries.get(`${collectionPrefix(podResource, namespace, [])}${forPod.podName}`);
    return pod !== undefined && cluster.now <= (pod.until ?? Infinity) && drawsOn(forPod, pod) ? pod : undefined;
  });
  return [...byPod].flatMap(([pod, all]) => {
    if (pod === undefined) return [];
    const named = all.filter(({ forPod }) => forPod!.name === pod.namedClaim);
    return [{ pod, claims: named.length > 0 ? named : all }];
  });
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
  const pools = await poolsOf(cluster, namespace, [...claims.values()]);
  const pooled = new Set(pools.flatMap((pool) => pool.claims));
  const sumOf = (some: Iterable<CountedClaim>): ResourceList => {
    const sum: ResourceList = {};
    for (const { devices } of some) addInto(sum, extendedUsage(devices, classes));
    return sum;
  };
  const total = sumOf(claims.values().filter((claim) => !pooled.has(claim)));
  for (const pool of pools) addInto(total, growth(sumOf(pool.claims), pool.pod.amounts));
  return only(total, counted);
}
