/** What a kubelet checks in the claims of a pod, for volumes and for devices. */
import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { inNamespace, nameOf } from '../../../apiserver/resources/change.ts';
import { isDeleting, isTerminal, nodeNameOf, owningPod, phaseOf } from '../../../apiserver/resources/controlled.ts';
import { namedClaimsOf } from '../../../apiserver/resources/workload-triggers/attachments.ts';
import { volumeNameOf } from '../../../apiserver/resources/workload-triggers/volumes.ts';
import { at, objects, text, texts } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { quote } from '../../../machinery/status/status.ts';
import { firstByKey } from '../../../util/lists.ts';
import { readList } from '../../runtime/views.ts';
import { matchesNodeSelector } from '../placement.ts';
import { pods } from '../pods.ts';
import { wasBound } from '../volumes/binding.ts';
import { claims, volumes } from '../volumes/store.ts';
import { hasSandbox } from './containers.ts';
import type { Check, Describe, Finding } from './findings.ts';

const resourceClaims = builtinRow('resource.k8s.io/v1', 'resourceclaims');

export type Use = 'volumeMounts' | 'volumeDevices';

export const failedMount: Describe = (message) => ({ reason: 'FailedMount', message, effect: 'hold-pod' });

export const unprocessedVolume = (name: string, cause: string): Finding =>
  failedMount(
    `Unable to attach or mount volumes: unmounted volumes=[${name}], unattached volumes=[], failed to process volumes=[${name}]: ${cause}`,
  );

/** The scheduler, too, goes ahead once the binder has marked the claim, before it has written the phase. */
const isBound = (claim: KubeObject): boolean =>
  phaseOf(claim) === 'Bound' || (wasBound(claim) && phaseOf(claim) !== 'Lost');

interface Mounter {
  name: string;
  node: string;
  claims: string[];
  /** Of two pods on different nodes, the one with the lower rank gets the volume. */
  rank: string;
}

const mounterOf = (pod: KubeObject): Mounter => ({
  name: nameOf(pod),
  node: nodeNameOf(pod),
  claims: namedClaimsOf(pod),
  rank: `${hasSandbox(pod) ? 0 : 1} ${pod.metadata.creationTimestamp} ${nameOf(pod)}`,
});

/** No driver gives a volume that is only ReadWriteOnce to two nodes, although some keep its pods on one. */
function attachCheck(pod: KubeObject, claimName: string, volume: KubeObject): Check {
  const isShared = texts(at(volume, 'spec', 'accessModes')).some((mode) => mode.endsWith('Many'));
  if (isShared || at(volume, 'spec', 'csi') === undefined || !namedClaimsOf(pod).includes(claimName)) return undefined;
  return async (cluster) => {
    const own = mounterOf(pod);
    const all = await readList(cluster, {
      name: 'mounters',
      resource: pods,
      filter: { namespace: pod.metadata.namespace! },
      summarize: (one) =>
        nodeNameOf(one) === '' || isTerminal(one) || namedClaimsOf(one).length === 0 ? undefined : mounterOf(one),
    });
    await cluster.meter.spend(10 * all.length);
    const first = all
      .filter((one) => one.claims.includes(claimName) && one.name !== own.name)
      .reduce((best, one) => (one.rank < best.rank ? one : best), own);
    if (first.node === own.node) return undefined;
    const message = `Multi-Attach error for volume "${nameOf(volume)}" Volume is already used by pod(s) ${first.name}`;
    return { reason: 'FailedAttachVolume', message, effect: 'hold-pod', isUncertain: true };
  };
}

export function claimCheck(
  pod: KubeObject,
  node: KubeObject,
  { name, persistentVolumeClaim, ephemeral }: JsonObject,
  uses: readonly Use[],
): Check {
  const claimName = text(at(persistentVolumeClaim, 'claimName')) || `${nameOf(pod)}-${name}`;
  const unprocessed: Describe = (cause) => unprocessedVolume(text(name), cause);
  const unusable: Describe = (cause) => unprocessed(`error processing PVC ${inNamespace(pod, claimName)}: ${cause}`);
  const claimFault = (claim: KubeObject): Finding | undefined => {
    if (isDeleting(claim) && !hasSandbox(pod)) return unusable('PVC is being deleted');
    if (ephemeral === undefined || owningPod(claim)?.uid === pod.metadata.uid) return undefined;
    return unprocessed(`PVC ${inNamespace(claim)} was not created for pod ${inNamespace(pod)} (pod is not owner)`);
  };
  const judgeVolume = (claim: KubeObject, volume: KubeObject | undefined): Check => {
    if (volume === undefined) return unusable('PVC is not bound');
    const mode = at(volume, 'spec', 'volumeMode');
    const misuse = uses.find((use) => (use === 'volumeDevices') !== (mode === 'Block'));
    if (misuse !== undefined)
      return unprocessed(`volume ${name} has volumeMode ${mode}, but is specified in ${misuse}`);
    if (!matchesNodeSelector(at(volume, 'spec', 'nodeAffinity', 'required'), node))
      return failedMount(
        `MountVolume.NodeAffinity check failed for volume "${nameOf(volume)}" : no matching NodeSelectorTerms`,
      );
    const fault = claimFault(claim);
    return fault ? { ...fault, isUncertain: true } : attachCheck(pod, claimName, volume);
  };
  const judge = (claim: KubeObject | undefined): Check => {
    if (claim === undefined)
      return unusable(`failed to fetch PVC from API server: persistentvolumeclaims ${quote(claimName)} not found`);
    if (volumeNameOf(claim) === '' || !isBound(claim)) return unusable('PVC is not bound');
    return { resource: volumes, name: volumeNameOf(claim), judge: (volume) => judgeVolume(claim, volume) };
  };
  return { resource: claims, name: claimName, judge };
}

const unprepared: Describe = (cause) => ({
  reason: 'FailedPrepareDynamicResources',
  message: `Failed to prepare dynamic resources: prepare dynamic resources: ${cause}`,
  effect: 'hold-pod',
  isUncertain: true,
});

/** Each ResourceClaim must be reserved for the pod, also one that no container uses. */
export function* resourceClaimChecks(pod: KubeObject): Generator<Check> {
  const generated = firstByKey(objects(at(pod, 'status', 'resourceClaimStatuses')), ({ name }) => name);
  for (const entry of objects(at(pod, 'spec', 'resourceClaims'))) {
    const source = entry.resourceClaimName === undefined ? generated.get(entry.name) : entry;
    if (source === undefined) yield unprepared(`pod "${inNamespace(pod)}": ResourceClaim not created yet`);
    const name = text(source?.resourceClaimName);
    if (name === '') continue;
    const judge = (claim: KubeObject | undefined): Check => {
      if (claim === undefined)
        return unprepared(`fetch ResourceClaim ${name}: resourceclaims.resource.k8s.io ${quote(name)} not found`);
      if (objects(at(claim, 'status', 'reservedFor')).some(({ uid }) => uid === pod.metadata.uid)) return undefined;
      return unprepared(
        `pod ${nameOf(pod)} (${pod.metadata.uid}) is not allowed to use ResourceClaim ${name} (${claim.metadata.uid})`,
      );
    };
    yield { resource: resourceClaims, name, judge };
  }
}
