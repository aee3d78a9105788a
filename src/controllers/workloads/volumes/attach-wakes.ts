/** Finds the disks that a write concerns. */

import { nameOf } from '../../../apiserver/resources/change.ts';
import { attachWork, claimWorkOf, diskOf } from '../../../apiserver/resources/workload-triggers/attachments.ts';
import { claimKeyOf, volumeNameOf } from '../../../apiserver/resources/workload-triggers/volumes.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { pods } from '../pods.ts';
import { allVolumes } from './candidates.ts';
import { claims, volumes } from './store.ts';

function diskWork(volume: KubeObject | undefined): WorkItem[] {
  const disk = volume && diskOf(volume);
  return disk === undefined ? [] : [attachWork('disk', disk)];
}

export const wakeDiskOfVolume = async (cluster: ControllerClient, name: string): Promise<void> =>
  cluster.enqueue(diskWork(await cluster.get(volumes, '', name)));

export async function wakeDiskOfClaim(cluster: ControllerClient, item: string): Promise<void> {
  const claim = await cluster.getItem(claims, item);
  if (claim !== undefined) await wakeDiskOfVolume(cluster, volumeNameOf(claim));
  else
    for (const volume of await allVolumes(cluster))
      if (claimKeyOf(volume) === item) await wakeDiskOfVolume(cluster, nameOf(volume));
}

export const wakeDisksOfNode = (cluster: ControllerClient, node: string): Promise<void> =>
  cluster.enqueueFor(pods, { term: `node:${node}` }, claimWorkOf);

export const wakeDisksOfDriver = (cluster: ControllerClient, driver: string): Promise<void> =>
  cluster.enqueueFor(volumes, {}, (volume) => (diskOf(volume)?.startsWith(`${driver}^`) ? diskWork(volume) : []));
