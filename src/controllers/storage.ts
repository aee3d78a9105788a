/** Keeps claims, volumes and attributes classes while they are in use, and lets them go afterwards. */
import { builtinRow } from '../apiserver/admission/lookup.ts';
import { runsWorkloads } from '../apiserver/config/fields/workloads.ts';
import {
  attributesClassesOf,
  claimUidOf,
  PV_PROTECTION,
  PVC_PROTECTION,
  phaseOf,
  VAC_PROTECTION,
} from '../apiserver/resources/controlled.ts';
import { at, mapOf, text } from '../machinery/api/fields.ts';
import type { KubeObject } from '../machinery/api/object.ts';
import { type ClaimUser, usersOf } from './claim-users.ts';
import { type Cluster, core } from './cluster.ts';

const [claims, volumes] = [core('persistentvolumeclaims'), core('persistentvolumes')];
const attributesClasses = builtinRow('storage.k8s.io/v1', 'volumeattributesclasses');

export async function protectClaim(cluster: Cluster, item: string): Promise<void> {
  const [namespace = '', name = ''] = item.split('/');
  // An unscheduled pod does not count: no kubelet starts it with a claim that is being deleted.
  const blocks = ({ node, named, isShutDown }: ClaimUser): boolean =>
    node !== '' && (named.includes(name) || !isShutDown);
  await cluster.protect(claims, await cluster.get(claims, namespace, name), PVC_PROTECTION, async (claim) =>
    (await usersOf(cluster, namespace, name, claim)).some(blocks),
  );
}

export async function protectVolume(cluster: Cluster, name: string): Promise<void> {
  const isBound = (volume: KubeObject): boolean => phaseOf(volume) === 'Bound';
  await cluster.protect(volumes, await cluster.get(volumes, '', name), PV_PROTECTION, isBound);
}

export async function protectAttributesClass(cluster: Cluster, name: string): Promise<void> {
  const refers = (object: KubeObject): boolean => attributesClassesOf(object).includes(name);
  const isInUse = async (): Promise<boolean> =>
    (await cluster.some(volumes, {}, refers)) || cluster.some(claims, {}, refers);
  await cluster.protect(attributesClasses, await cluster.get(attributesClasses, '', name), VAC_PROTECTION, isInUse);
}

/** Marks a volume without a claim Available, and one whose claim is gone Released. The binder does this where it runs. */
export async function updateVolumePhase(cluster: Cluster, name: string): Promise<void> {
  if (runsWorkloads(cluster.connection.config)) return;
  const volume = await cluster.get(volumes, '', name);
  const phase = volume && (await nextPhase(cluster, volume));
  if (volume !== undefined && phase !== undefined && phase !== phaseOf(volume))
    await cluster.patch(volumes, volume, { status: { phase, message: null } }, 'status');
}

async function nextPhase(cluster: Cluster, volume: KubeObject): Promise<string | undefined> {
  if (claimUidOf(volume) === '') return phaseOf(volume) === 'Bound' ? undefined : 'Available';
  if (phaseOf(volume) === 'Failed') return undefined;
  return (await claimOf(cluster, volume)) === undefined ? 'Released' : undefined;
}

/** The claim that a volume refers to by uid. A newer one of the same name does not count. */
export async function claimOf(cluster: Cluster, volume: KubeObject): Promise<KubeObject | undefined> {
  const { namespace, name, uid } = mapOf(at(volume, 'spec', 'claimRef'));
  const claim = uid ? await cluster.get(claims, text(namespace), text(name)) : undefined;
  return claim?.metadata.uid === uid ? claim : undefined;
}
