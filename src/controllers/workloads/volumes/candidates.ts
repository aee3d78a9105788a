/** Cached summaries of volumes and claims, so that binding one does not read all the others. */
import { storageClassOf } from '../../../apiserver/admission/default-classes.ts';
import { phaseOf } from '../../../apiserver/resources/controlled.ts';
import { volumeNameOf } from '../../../apiserver/resources/workload-triggers/volumes.ts';
import { mapOf } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { readList } from '../../runtime/views.ts';
import { claims, volumes } from './store.ts';

const MATCHED: readonly string[] = [
  'accessModes',
  'capacity',
  'claimRef',
  'resources',
  'selector',
  'volumeAttributesClassName',
  'volumeMode',
  'volumeName',
];

/** What `matching.ts` reads of a volume or claim. */
function slim(object: KubeObject): KubeObject {
  const { name, namespace, uid, labels, deletionTimestamp } = object.metadata;
  const spec = Object.fromEntries(Object.entries(mapOf(object.spec)).filter(([field]) => MATCHED.includes(field)));
  return {
    metadata: { name, namespace, uid, labels, deletionTimestamp } as KubeObject['metadata'],
    spec: { ...spec, storageClassName: storageClassOf(object) },
    status: { phase: phaseOf(object) },
  };
}

async function read(
  cluster: ControllerClient,
  resource: Resource,
  keeps: (object: KubeObject) => boolean,
): Promise<KubeObject[]> {
  const summarize = (object: KubeObject): KubeObject | undefined => (keeps(object) ? slim(object) : undefined);
  return readList(cluster, { name: 'binder', resource, filter: {}, summarize });
}

export const allVolumes = (cluster: ControllerClient): Promise<KubeObject[]> => read(cluster, volumes, () => true);

export const waitingClaims = (cluster: ControllerClient): Promise<KubeObject[]> =>
  read(cluster, claims, (claim) => volumeNameOf(claim) === '' || phaseOf(claim) !== 'Bound');
