/** Keeps a volume's phase, offers a free volume to waiting claims, and reclaims a released one. */

import { inNamespace, nameOf } from '../../../apiserver/resources/change.ts';
import { claimUidOf, isDeleting, phaseOf } from '../../../apiserver/resources/controlled.ts';
import { annotation, binderWork, volumeNameOf } from '../../../apiserver/resources/workload-triggers/volumes.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { PROVISIONED_BY } from '../../../machinery/meta/volumes.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { type EventText, warn } from '../../runtime/events.ts';
import type { Outcome } from '../../runtime/outcome.ts';
import { filterSliced } from '../../runtime/step-meter.ts';
import { tryWrite } from '../../runtime/write.ts';
import { claimOf } from '../../storage.ts';
import { reclaimOf, reclaimPolicyOf, unreserved, withMigration } from './binding.ts';
import { allVolumes, waitingClaims } from './candidates.ts';
import { canHave, differInMode } from './matching.ts';
import { component, deleteVolume, save, setPhase, volumes } from './store.ts';

/** A claim can have a new volume even if its status cannot be written. */
async function offer(cluster: ControllerClient, unused: KubeObject): Promise<void> {
  const volume = { ...unused, status: { phase: 'Available' } };
  const waits = (claim: KubeObject): boolean =>
    volumeNameOf(claim) === '' ? canHave(claim, volume, false) : volumeNameOf(claim) === nameOf(volume);
  try {
    await setPhase(cluster, unused, 'Available');
  } finally {
    const work = (await cluster.meter.run(filterSliced(await waitingClaims(cluster), waits))).map((claim) =>
      binderWork('claim', inNamespace(claim)),
    );
    await cluster.enqueue(work);
  }
}

async function release(cluster: ControllerClient, unclaimed: KubeObject): Promise<void> {
  const volume = phaseOf(unclaimed) === 'Failed' ? unclaimed : await setPhase(cluster, unclaimed, 'Released');
  const reclaim = reclaimOf(volume);
  if (reclaim === 'delete' && !isDeleting(volume)) await deleteVolume(cluster, volume);
  if (typeof reclaim === 'string' || phaseOf(volume) === 'Failed') return;
  await setPhase(cluster, volume, 'Failed', reclaim.message);
  await warn(cluster, volume, { component, ...reclaim });
}

async function reportMode(cluster: ControllerClient, volume: KubeObject, claim: KubeObject): Promise<void> {
  const report = (subject: KubeObject, pair: string): Promise<void> =>
    warn(cluster, subject, {
      component,
      once: true,
      reason: 'VolumeMismatch',
      message: `Cannot bind PersistentVolume ${pair} due to incompatible volumeMode.`,
    });
  await report(volume, `to requested PersistentVolumeClaim "${nameOf(claim)}"`);
  await report(claim, `"${nameOf(volume)}" to requested PersistentVolumeClaim`);
}

async function settle(cluster: ControllerClient, volume: KubeObject): Promise<unknown> {
  if (claimUidOf(volume) === '') return offer(cluster, volume);
  const claim = await claimOf(cluster, volume);
  if (claim === undefined) return release(cluster, volume);
  const named = volumeNameOf(claim);
  if (named === '' && differInMode(volume, claim)) return reportMode(cluster, volume, claim);
  if (named === nameOf(volume) && phaseOf(claim) === 'Bound') return setPhase(cluster, volume, 'Bound');
  if (named === '' || named === nameOf(volume)) return cluster.enqueue([binderWork('claim', inNamespace(claim))]);
  // The claim got another volume.
  const isDisposable = annotation(volume, PROVISIONED_BY) !== undefined && reclaimPolicyOf(volume) === 'Delete';
  return isDisposable ? release(cluster, volume) : save(cluster, volume, unreserved(volume));
}

export async function syncVolume(cluster: ControllerClient, name: string): Promise<Outcome> {
  const volume = await cluster.get(volumes, '', name);
  if (volume === undefined) return 'done';
  const describe = (message: string): EventText => ({ component, reason: 'FailedBinding', message });
  await tryWrite(cluster, volume, describe, async () =>
    settle(cluster, await save(cluster, volume, withMigration(volume))),
  );
  return 'done';
}

export async function wakeReservedVolumes(cluster: ControllerClient, claimUid: string): Promise<void> {
  const reserved = (await allVolumes(cluster)).filter((volume) => claimUidOf(volume) === claimUid);
  await cluster.enqueue(reserved.map((volume) => binderWork('volume', nameOf(volume))));
}
