/** Reads the claims, volumes and classes that pending pods depend on. */
import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { inNamespace, nameOf } from '../../../apiserver/resources/change.ts';
import { claimKeyOf, volumeNameOf } from '../../../apiserver/resources/workload-triggers/volumes.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { at, int, objects, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { type ControllerClient, core } from '../../runtime/client.ts';
import { readView } from '../../runtime/views.ts';
import type { Storage } from './snapshot.ts';
import type { Shape } from './summaries.ts';
import { addVolume } from './volume-binding.ts';

const inStorageGroup = (resource: string) => builtinRow('storage.k8s.io/v1', resource);

function slim({ metadata, ...rest }: KubeObject): KubeObject {
  const { managedFields: _, annotations = {}, ...kept } = metadata;
  const relevant = Object.entries(annotations).filter(([key]) => /^(pv|volume)\./.test(key));
  return { ...rest, metadata: { ...kept, annotations: Object.fromEntries(relevant) } };
}

async function readAll(cluster: ControllerClient, resource: Resource): Promise<Iterable<KubeObject>> {
  return (await readView(cluster, { name: 'scheduler', resource, filter: {}, summarize: slim })).values();
}

async function readRequiredDrivers(cluster: ControllerClient, { requiredDrivers }: Storage): Promise<void> {
  for (const driver of await readAll(cluster, inStorageGroup('csidrivers')))
    if (at(driver, 'spec', 'preventPodSchedulingIfMissing') === true) requiredDrivers.set(nameOf(driver), new Set());
  if (requiredDrivers.size === 0) return;
  for (const node of await readAll(cluster, inStorageGroup('csinodes')))
    for (const { name } of objects(at(node, 'spec', 'drivers'))) requiredDrivers.get(text(name))?.add(nameOf(node));
}

async function readLimits(cluster: ControllerClient, storage: Storage): Promise<void> {
  for (const node of await readAll(cluster, inStorageGroup('csinodes'))) {
    const limited = objects(at(node, 'spec', 'drivers')).filter((one) => at(one, 'allocatable', 'count') !== undefined);
    const counts = new Map(limited.map((one) => [text(one.name), int(at(one, 'allocatable', 'count'))]));
    if (counts.size > 0) storage.limits.set(nameOf(node), { counts, attached: [] });
  }
  if (storage.limits.size === 0) return;
  for (const { spec } of await readAll(cluster, inStorageGroup('volumeattachments')))
    storage.limits.get(text(at(spec, 'nodeName')))?.attached.push(text(at(spec, 'source', 'persistentVolumeName')));
}

async function readClasses(cluster: ControllerClient, storage: Storage): Promise<void> {
  for (const one of await readAll(cluster, inStorageGroup('storageclasses'))) storage.classes.set(nameOf(one), one);
  const drivers = [...(await readAll(cluster, inStorageGroup('csidrivers')))];
  const publishing = new Set(drivers.filter((one) => at(one, 'spec', 'storageCapacity') === true).map(nameOf));
  for (const [name, { provisioner }] of storage.classes)
    if (publishing.has(text(provisioner))) storage.capacities.set(name, []);
  if (storage.capacities.size === 0) return;
  for (const capacity of await readAll(cluster, inStorageGroup('csistoragecapacities')))
    storage.capacities.get(text(capacity.storageClassName))?.push(capacity);
}

/** Other pods' claims and volumes are kept only where a node limits how many it attaches. */
export async function readStorage(
  cluster: ControllerClient,
  storage: Storage,
  shapes: readonly Shape[],
): Promise<void> {
  const wanted = new Set(shapes.flatMap(({ namespace, claims }) => claims.map(({ name }) => `${namespace}/${name}`)));
  if (wanted.size === 0) return;
  await readLimits(cluster, storage);
  if (isEnabled(cluster.connection.config, 'VolumeLimitScaling')) await readRequiredDrivers(cluster, storage);
  const keepsAll = storage.limits.size > 0;
  for (const claim of await readAll(cluster, core('persistentvolumeclaims')))
    if (keepsAll || wanted.has(inNamespace(claim))) storage.claims.set(inNamespace(claim), claim);
  const named = new Set([...storage.claims.values()].map(volumeNameOf));
  if (named.has('')) await readClasses(cluster, storage);
  for (const volume of await readAll(cluster, core('persistentvolumes'))) {
    const claim = claimKeyOf(volume);
    const isCandidate = named.has('') && (claim === undefined || wanted.has(claim));
    if (keepsAll || isCandidate || named.has(nameOf(volume))) addVolume(storage, volume);
  }
}
