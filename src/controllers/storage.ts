/** Keeps claims, volumes and attributes classes while they are in use, and lets them go afterwards. */
import { builtinRow } from '../apiserver/admission/lookup.ts';
import { runsWorkloads } from '../apiserver/config/fields/workloads.ts';
import {
  attributesClassesOf,
  claimUidOf,
  isDeleting,
  PV_PROTECTION,
  PVC_PROTECTION,
  phaseOf,
  VAC_PROTECTION,
} from '../apiserver/resources/controlled.ts';
import { isEnabled } from '../machinery/api/features.ts';
import { at, condition, mapOf, text } from '../machinery/api/fields.ts';
import type { KubeObject } from '../machinery/api/object.ts';
import { type ClaimUser, usersOf } from './claim-users.ts';
import { type ControllerClient, core } from './runtime/client.ts';
import { conditionsOf, withCondition } from './workloads/nodes/objects.ts';

const [claims, volumes] = [core('persistentvolumeclaims'), core('persistentvolumes')];
const attributesClasses = builtinRow('storage.k8s.io/v1', 'volumeattributesclasses');

const IN_USE = { status: 'False', reason: 'PodUsingPVC', message: 'A pod is currently referencing this PVC' };
const UNUSED = { status: 'True', reason: 'NoPodsUsingPVC', message: 'No pods are currently referencing this PVC' };

/** Keeps the `Unused` condition of a bound claim. Unscheduled pods count as users, and stopped ones do not. */
async function markUnused(cluster: ControllerClient, claim: KubeObject): Promise<void> {
  const { namespace = '', name = '' } = claim.metadata;
  const isUsed = (await usersOf(cluster, namespace, name, claim)).some(({ hasStopped }) => !hasStopped);
  const known = condition(conditionsOf(claim), 'Unused');
  if (known !== undefined && (known.status === 'True') !== isUsed) return;
  const conditions = withCondition(conditionsOf(claim), { type: 'Unused', ...(isUsed ? IN_USE : UNUSED) }, cluster.now);
  await cluster.updateStatus(claims, claim, { ...mapOf(claim.status), conditions });
}

export async function protectClaim(cluster: ControllerClient, item: string): Promise<void> {
  const [namespace = '', name = ''] = item.split('/');
  // An unscheduled pod does not count: no kubelet starts it with a claim that is being deleted.
  const blocks = ({ node, named, isShutDown }: ClaimUser): boolean =>
    node !== '' && (named.includes(name) || !isShutDown);
  const claim = await cluster.get(claims, namespace, name);
  if (claim === undefined) return;
  await cluster.protect(claims, claim, PVC_PROTECTION, async () =>
    (await usersOf(cluster, namespace, name, claim)).some(blocks),
  );
  const tracksUnused = isEnabled(cluster.connection.config, 'PersistentVolumeClaimUnusedSinceTime');
  if (tracksUnused && phaseOf(claim) === 'Bound' && !isDeleting(claim)) await markUnused(cluster, claim);
}

export async function protectVolume(cluster: ControllerClient, name: string): Promise<void> {
  const isBound = (volume: KubeObject): boolean => phaseOf(volume) === 'Bound';
  await cluster.protect(volumes, await cluster.get(volumes, '', name), PV_PROTECTION, isBound);
}

export async function protectAttributesClass(cluster: ControllerClient, name: string): Promise<void> {
  const refers = (object: KubeObject): boolean => attributesClassesOf(object).includes(name);
  const isInUse = async (): Promise<boolean> =>
    (await cluster.some(volumes, {}, refers)) || cluster.some(claims, {}, refers);
  await cluster.protect(attributesClasses, await cluster.get(attributesClasses, '', name), VAC_PROTECTION, isInUse);
}

/** Marks a volume without a claim Available, and one whose claim is gone Released. The binder does this where it runs. */
export async function updateVolumePhase(cluster: ControllerClient, name: string): Promise<void> {
  if (runsWorkloads(cluster.connection.config)) return;
  const volume = await cluster.get(volumes, '', name);
  const phase = volume && (await nextPhase(cluster, volume));
  if (volume !== undefined && phase !== undefined && phase !== phaseOf(volume))
    await cluster.patch(volumes, volume, { status: { phase, message: null } }, 'status');
}

async function nextPhase(cluster: ControllerClient, volume: KubeObject): Promise<string | undefined> {
  if (claimUidOf(volume) === '') return phaseOf(volume) === 'Bound' ? undefined : 'Available';
  if (phaseOf(volume) === 'Failed') return undefined;
  return (await claimOf(cluster, volume)) === undefined ? 'Released' : undefined;
}

/** The claim that a volume refers to by uid. A newer one of the same name does not count. */
export async function claimOf(cluster: ControllerClient, volume: KubeObject): Promise<KubeObject | undefined> {
  const { namespace, name, uid } = mapOf(at(volume, 'spec', 'claimRef'));
  const claim = uid ? await cluster.get(claims, text(namespace), text(name)) : undefined;
  return claim?.metadata.uid === uid ? claim : undefined;
}
