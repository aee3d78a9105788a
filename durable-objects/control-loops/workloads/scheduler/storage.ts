/** Reads the claims, volumes and classes that pending pods depend on. */
import { builtinRow } from '../../../../src/admission/lookup.ts';
import { at, int, objects, text } from '../../../../src/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../../src/api/object.ts';
import { inNamespace, nameOf } from '../../../../src/resources/change.ts';
import { claimKeyOf, volumeNameOf } from '../../../../src/resources/workload-triggers/volumes.ts';
import { type Cluster, core } from '../../cluster.ts';
import type { Storage } from './snapshot.ts';
import type { Shape } from './summaries.ts';

const inStorageGroup = (resource: string) => builtinRow('storage.k8s.io/v1', resource);

function slim({ metadata, ...rest }: KubeObject): KubeObject {
  const { managedFields: _, annotations = {}, ...kept } = metadata;
  const relevant = Object.entries(annotations).filter(([key]) => /^(pv|volume)\./.test(key));
  return { ...rest, metadata: { ...kept, annotations: Object.fromEntries(relevant) } };
}

async function readLimits(cluster: Cluster, storage: Storage): Promise<void> {
  await cluster.each(inStorageGroup('csinodes'), {}, (node) => {
    const limited = objects(at(node, 'spec', 'drivers')).filter((one) => at(one, 'allocatable', 'count') !== undefined);
    const counts = new Map(limited.map((one) => [text(one.name), int(at(one, 'allocatable', 'count'))]));
    if (counts.size > 0) storage.limits.set(nameOf(node), { counts, attached: [] });
  });
  if (storage.limits.size === 0) return;
  await cluster.each(inStorageGroup('volumeattachments'), {}, ({ spec }) =>
    storage.limits.get(text(at(spec, 'nodeName')))?.attached.push(text(at(spec, 'source', 'persistentVolumeName'))),
  );
}

async function readClasses(cluster: Cluster, storage: Storage): Promise<void> {
  await cluster.each(inStorageGroup('storageclasses'), {}, (one) => storage.classes.set(nameOf(one), slim(one)));
  await cluster.each(inStorageGroup('csidrivers'), {}, (driver) => {
    if (at(driver, 'spec', 'storageCapacity') !== true) return;
    for (const [name, { provisioner }] of storage.classes)
      if (provisioner === nameOf(driver)) storage.capacities.set(name, []);
  });
  if (storage.capacities.size === 0) return;
  await cluster.each(inStorageGroup('csistoragecapacities'), {}, ({ metadata: _, ...capacity }) =>
    storage.capacities.get(text(capacity.storageClassName))?.push(capacity as JsonObject),
  );
}

/** Other pods' claims and volumes are kept only where a node limits how many it attaches. */
export async function readStorage(cluster: Cluster, storage: Storage, shapes: readonly Shape[]): Promise<void> {
  const wanted = new Set(shapes.flatMap(({ namespace, claims }) => claims.map(({ name }) => `${namespace}/${name}`)));
  if (wanted.size === 0) return;
  await readLimits(cluster, storage);
  const keepsAll = storage.limits.size > 0;
  await cluster.each(core('persistentvolumeclaims'), {}, (claim) => {
    if (keepsAll || wanted.has(inNamespace(claim))) storage.claims.set(inNamespace(claim), slim(claim));
  });
  const named = new Set([...storage.claims.values()].map(volumeNameOf));
  if (named.has('')) await readClasses(cluster, storage);
  await cluster.each(core('persistentvolumes'), {}, (volume) => {
    const claim = claimKeyOf(volume);
    const isCandidate = named.has('') && (claim === undefined || wanted.has(claim));
    if (keepsAll || isCandidate || named.has(nameOf(volume))) storage.volumes.set(nameOf(volume), slim(volume));
  });
}
