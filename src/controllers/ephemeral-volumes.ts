import { ephemeralVolumesOf, isDeleting, owningPod } from '../apiserver/resources/controlled.ts';
import { at, mapOf, text } from '../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../machinery/api/object.ts';
import { type ControllerClient, core } from './runtime/client.ts';
import { pathOf } from './runtime/connection.ts';
import { backOff, type EventText } from './runtime/events.ts';
import type { Outcome } from './runtime/outcome.ts';
import { failing, tryWrite, writeAll } from './runtime/write.ts';

const claims = core('persistentvolumeclaims');

/** Creates the claims of a pod's generic ephemeral volumes. */
export async function createEphemeralClaims(cluster: ControllerClient, item: string): Promise<Outcome> {
  const pod = await cluster.getItem(core('pods'), item);
  if (pod === undefined || isDeleting(pod)) return 'done';
  await writeAll(cluster, ephemeralVolumesOf(pod), (volume) => ensureClaim(cluster, pod, volume));
  return 'done';
}

async function ensureClaim(cluster: ControllerClient, pod: KubeObject, volume: JsonObject): Promise<void> {
  const { namespace = '', name: podName, uid } = pod.metadata;
  const name = `${podName}-${text(volume.name)}`;
  const event = failing('ephemeral_volume', 'FailedBinding', `ephemeral volume ${text(volume.name)}`);
  const existing = await cluster.get(claims, namespace, name);
  if (existing !== undefined) {
    const cause = `PVC ${namespace}/${name} was not created for pod ${namespace}/${podName} (pod is not owner)`;
    if (owningPod(existing)?.uid !== uid) await backOff(cluster, pod, event(cause));
    return;
  }
  const template = mapOf(at(volume, 'ephemeral', 'volumeClaimTemplate'));
  const { labels, annotations } = mapOf(template.metadata);
  const owner = { apiVersion: 'v1', kind: 'Pod', name: podName, uid, controller: true, blockOwnerDeletion: true };
  const metadata = { name, labels, annotations, ownerReferences: [owner] };
  const claim = { apiVersion: 'v1', kind: claims.kind, metadata, spec: template.spec };
  const describe = (cause: string): EventText => event(`create PVC ${name}: ${cause}`);
  await tryWrite(cluster, pod, describe, () => cluster.api.create(pathOf(claims, namespace), claim));
}
