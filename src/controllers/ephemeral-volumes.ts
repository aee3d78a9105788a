import { ephemeralVolumesOf, isDeleting, owningPod } from '../apiserver/resources/controlled.ts';
import { at, mapOf, text } from '../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../machinery/api/object.ts';
import { type Cluster, core } from './cluster.ts';
import { ApiError, pathOf } from './connection.ts';
import { backOff } from './events.ts';
import type { Outcome } from './outcome.ts';
import { writeAll } from './write.ts';

const claims = core('persistentvolumeclaims');

/** Creates the claims of a pod's generic ephemeral volumes. */
export async function createEphemeralClaims(cluster: Cluster, item: string): Promise<Outcome> {
  const [namespace = '', name = ''] = item.split('/');
  const pod = await cluster.get(core('pods'), namespace, name);
  if (pod === undefined || isDeleting(pod)) return 'done';
  await writeAll(ephemeralVolumesOf(pod), async (volume) => {
    const error = await ensureClaim(cluster, pod, volume);
    if (error === undefined) return;
    const message = `ephemeral volume ${text(volume.name)}: ${error}`;
    await backOff(cluster, pod, { component: 'ephemeral_volume', reason: 'FailedBinding', message });
  });
  return 'done';
}

/** Returns why the pod cannot have the claim. */
async function ensureClaim(cluster: Cluster, pod: KubeObject, volume: JsonObject): Promise<string | undefined> {
  const { namespace = '', name: podName, uid } = pod.metadata;
  const name = `${podName}-${text(volume.name)}`;
  const existing = await cluster.get(claims, namespace, name);
  if (existing !== undefined) {
    if (owningPod(existing)?.uid === uid) return undefined;
    return `PVC ${namespace}/${name} was not created for pod ${namespace}/${podName} (pod is not owner)`;
  }
  const template = mapOf(at(volume, 'ephemeral', 'volumeClaimTemplate'));
  const { labels, annotations } = mapOf(template.metadata);
  const owner = { apiVersion: 'v1', kind: 'Pod', name: podName, uid, controller: true, blockOwnerDeletion: true };
  const metadata = { name, labels, annotations, ownerReferences: [owner] };
  try {
    await cluster.api.create(pathOf(claims, namespace), {
      apiVersion: 'v1',
      kind: claims.kind,
      metadata,
      spec: template.spec,
    });
    return undefined;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return `create PVC ${name}: ${error.message}`;
  }
}
