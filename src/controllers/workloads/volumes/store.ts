/** The reads and writes that the binder's handlers share. Its role allows updates, but no patches. */
import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { phaseOf } from '../../../apiserver/resources/controlled.ts';
import { mapOf } from '../../../machinery/api/fields.ts';
import { deepEqual, type KubeObject } from '../../../machinery/api/object.ts';
import { type ControllerClient, core, pathTo } from '../../runtime/client.ts';

export const claims = core('persistentvolumeclaims');
export const volumes = core('persistentvolumes');
export const storageClasses = builtinRow('storage.k8s.io/v1', 'storageclasses');
export const csiDrivers = builtinRow('storage.k8s.io/v1', 'csidrivers');
export const component = 'persistentvolume-controller';

/** Returns the stored object. Fails with a conflict if it changed since it was read. */
export async function save(cluster: ControllerClient, before: KubeObject, after: KubeObject): Promise<KubeObject> {
  if (deepEqual(before, after)) return before;
  return cluster.api.update(pathTo(before.kind === volumes.kind ? volumes : claims, after), after);
}

export async function setPhase(
  cluster: ControllerClient,
  volume: KubeObject,
  phase: string,
  message?: string,
): Promise<KubeObject> {
  if (phaseOf(volume) === phase) return volume;
  const status = { ...mapOf(volume.status), phase, message };
  return cluster.api.update(pathTo(volumes, volume, 'status'), { ...volume, status });
}

/** The volume's reclaim policy or claim may have changed since it was read. */
export function deleteVolume(cluster: ControllerClient, volume: KubeObject): Promise<void> {
  const { uid, resourceVersion } = volume.metadata;
  return cluster.delete(volumes, volume, { preconditions: { uid, resourceVersion } });
}

/** Only their metadata. */
export async function readClasses(cluster: ControllerClient): Promise<KubeObject[]> {
  const classes: KubeObject[] = [];
  await cluster.each(storageClasses, {}, ({ metadata }) => classes.push({ metadata }));
  return classes;
}
