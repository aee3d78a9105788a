/** Expands simulated volumes. A real one is left to its driver's resizer, and an event says so. */

import { claimUidOf } from '../../../apiserver/resources/controlled.ts';
import {
  awaitsExpansion,
  isSimulatedVolume,
  SIMULATED_PROVISIONER,
  volumeNameOf,
} from '../../../apiserver/resources/workload-triggers/volumes.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { compareQuantities } from '../../../machinery/api/quantity.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { type EventText, inform } from '../../runtime/events.ts';
import type { Outcome } from '../../runtime/outcome.ts';
import { tryWrite } from '../../runtime/write.ts';
import { capacityOf, requestOf } from './matching.ts';
import { claims, volumes } from './store.ts';

async function growing(
  cluster: ControllerClient,
  item: string,
): Promise<{ claim: KubeObject; volume: KubeObject } | undefined> {
  const claim = await cluster.getItem(claims, item);
  if (claim === undefined || !awaitsExpansion(claim)) return undefined;
  const volume = await cluster.get(volumes, '', volumeNameOf(claim));
  return volume !== undefined && claimUidOf(volume) === claim.metadata.uid ? { claim, volume } : undefined;
}

export async function announceExpansion(cluster: ControllerClient, item: string): Promise<void> {
  const found = await growing(cluster, item);
  if (found === undefined) return;
  const message = 'waiting for an external controller to expand this PVC';
  await inform(cluster, found.claim, { component: 'volume_expand', reason: 'ExternalExpanding', message });
  if (isSimulatedVolume(found.volume)) await cluster.enqueue([controllerWork('simulated-volume', `expand:${item}`)]);
}

export async function expandSimulatedVolume(cluster: ControllerClient, item: string): Promise<Outcome> {
  const found = await growing(cluster, item);
  if (found === undefined || !isSimulatedVolume(found.volume)) return 'done';
  const { claim, volume } = found;
  const event = (reason: string, message: string): EventText => ({ component: SIMULATED_PROVISIONER, reason, message });
  const isTooSmall = compareQuantities(capacityOf(volume), requestOf(claim)) < 0;
  const storage = isTooSmall ? requestOf(claim) : capacityOf(volume);
  const describe = (cause: string): EventText => event('VolumeResizeFailed', cause);
  await tryWrite(cluster, claim, describe, async () => {
    if (isTooSmall) await cluster.patch(volumes, volume, { spec: { capacity: { storage } } });
    const status = { capacity: { storage }, allocatedResources: { storage: requestOf(claim) } };
    await cluster.patch(claims, claim, { status }, 'status');
    await inform(cluster, claim, event('VolumeResizeSuccessful', 'Resize volume succeeded'));
  });
  return 'done';
}
