/** Gives a simulated volume the attributes class that its claim asks for, as a driver's resizer would. */
import { claimUidOf } from '../../../apiserver/resources/controlled.ts';
import {
  isSimulatedVolume,
  SIMULATED_PROVISIONER,
  volumeNameOf,
} from '../../../apiserver/resources/workload-triggers/volumes.ts';
import { at, mapOf, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { type EventText, inform } from '../../runtime/events.ts';
import { tryWrite } from '../../runtime/write.ts';
import { attributesClasses } from './refusals.ts';
import { claims, volumes } from './store.ts';

const event = (reason: string, message: string): EventText => ({ component: SIMULATED_PROVISIONER, reason, message });

export async function modifySimulatedVolume(cluster: ControllerClient, claim: KubeObject): Promise<void> {
  const volume = await cluster.get(volumes, '', volumeNameOf(claim));
  if (volume === undefined || !isSimulatedVolume(volume) || claimUidOf(volume) !== claim.metadata.uid) return;
  const name = text(at(claim, 'spec', 'volumeAttributesClassName'));
  const { modifyVolumeStatus: _, ...status } = mapOf(claim.status);
  const describe = (cause: string): EventText => event('VolumeModifyFailed', cause);
  await tryWrite(cluster, claim, describe, async () => {
    if (name === text(status.currentVolumeAttributesClassName)) return cluster.updateStatus(claims, claim, status);
    if ((await cluster.get(attributesClasses, '', name)) === undefined) {
      const modifyVolumeStatus = { targetVolumeAttributesClassName: name, status: 'Pending' };
      return cluster.updateStatus(claims, claim, { ...status, modifyVolumeStatus });
    }
    await cluster.patch(volumes, volume, { spec: { volumeAttributesClassName: name } });
    await cluster.updateStatus(claims, claim, { ...status, currentVolumeAttributesClassName: name });
    await inform(cluster, claim, event('VolumeModifySuccessful', `the volume now has the attributes class ${name}`));
  });
}
