/** Where a CSI disk is needed, attached and mounted. */
import { createHash } from 'node:crypto';
import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { nameOf } from '../../../apiserver/resources/change.ts';
import { isDeleting, nodeNameOf, phaseOf } from '../../../apiserver/resources/controlled.ts';
import { attachedDisks, diskOf } from '../../../apiserver/resources/workload-triggers/attachments.ts';
import { volumeNameOf } from '../../../apiserver/resources/workload-triggers/volumes.ts';
import { at, mapOf, text, texts } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { usersOf } from '../../claim-users.ts';
import { type ControllerClient, core } from '../../runtime/client.ts';
import { readList } from '../../runtime/views.ts';
import { claims, csiDrivers, volumes } from './store.ts';

export const nodes: Resource = core('nodes');
export const attachments: Resource = builtinRow('storage.k8s.io/v1', 'volumeattachments');

interface Volume {
  name: string;
  disk: string;
  isShared: boolean;
  claim: { namespace: string; name: string; uid: string };
}

interface Attachment {
  /** Enough to delete it. */
  object: KubeObject;
  driver: string;
  node: string;
  volume: string;
  attached: boolean;
  deleting: boolean;
  error: string;
  createdAt: number;
}

/** A disk on one node. */
export interface Site {
  node: string;
  /** The pods there that need it. */
  pods: KubeObject[];
  /** The volume to attach. Without one, an attachment may stay for its pods, but none is made. */
  volume: Volume | undefined;
  attachment: Attachment | undefined;
}

const driverOf = (disk: string): string => disk.slice(0, disk.indexOf('^'));

/** The kubelet computes the same name. */
function attachmentName(disk: string, node: string): string {
  const handle = disk.slice(disk.indexOf('^') + 1);
  return `csi-${createHash('sha256')
    .update(handle + driverOf(disk) + node)
    .digest('hex')}`;
}

export const newAttachment = ({ disk, name }: Volume, nodeName: string): KubeObject => ({
  apiVersion: attachments.groupVersion,
  kind: attachments.kind,
  metadata: { name: attachmentName(disk, nodeName) },
  spec: { attacher: driverOf(disk), nodeName, source: { persistentVolumeName: name } },
});

function summarizeVolume(volume: KubeObject): Volume | undefined {
  const disk = diskOf(volume);
  if (disk === undefined) return undefined;
  const { namespace, name, uid } = mapOf(at(volume, 'spec', 'claimRef'));
  const isShared = texts(at(volume, 'spec', 'accessModes')).some((mode) => mode.endsWith('Many'));
  const claim = { namespace: text(namespace), name: text(name), uid: text(uid) };
  return { name: nameOf(volume), disk, isShared, claim };
}

const summarizeAttachment = (object: KubeObject): Attachment => ({
  object: { metadata: { name: nameOf(object), uid: object.metadata.uid } } as KubeObject,
  driver: text(at(object, 'spec', 'attacher')),
  node: nodeNameOf(object),
  volume: text(at(object, 'spec', 'source', 'persistentVolumeName')),
  attached: at(object, 'status', 'attached') === true,
  deleting: isDeleting(object),
  error: text(at(object, 'status', 'attachError', 'message')),
  createdAt: Date.parse(object.metadata.creationTimestamp!),
});

function summarizeNode(node: KubeObject): { name: string; disks: string[] } | undefined {
  const disks = attachedDisks(node);
  return disks.length > 0 ? { name: nameOf(node), disks } : undefined;
}

const readAll = <T>(
  cluster: ControllerClient,
  resource: Resource,
  summarize: (object: KubeObject) => T | undefined,
): Promise<T[]> => readList(cluster, { name: 'disks', resource, filter: {}, summarize });

async function addPods(cluster: ControllerClient, volume: Volume, siteOf: (node: string) => Site): Promise<void> {
  const { namespace, name, uid } = volume.claim;
  if (namespace === '' || uid === '') return;
  const claim = await cluster.get(claims, namespace, name);
  // Pods of that name use another claim now. A claim that is only missing may have been forced away under its pods.
  if (claim !== undefined && (claim.metadata.uid !== uid || volumeNameOf(claim) !== volume.name)) return;
  for (const { pod, node, hasStopped } of await usersOf(cluster, namespace, name, claim)) {
    if (node === '' || hasStopped) continue;
    siteOf(node).pods.push(pod);
    if (claim !== undefined && phaseOf(claim) === 'Bound') siteOf(node).volume ??= volume;
  }
}

/** Inline and in-tree volumes are attached by others, under names of the same form. */
async function isForeign(cluster: ControllerClient, disk: string, { volume }: Attachment): Promise<boolean> {
  const source = await cluster.get(volumes, '', volume);
  return volume === '' || (source !== undefined && diskOf(source) !== disk);
}

export async function sitesOf(cluster: ControllerClient, disk: string): Promise<Site[]> {
  const sites = new Map<string, Site>();
  const siteOf = (node: string): Site => {
    if (!sites.has(node)) sites.set(node, { node, pods: [], volume: undefined, attachment: undefined });
    return sites.get(node)!;
  };
  const own = (await readAll(cluster, volumes, summarizeVolume)).filter((volume) => volume.disk === disk);
  const all = await readAll(cluster, attachments, summarizeAttachment);
  for (const { name, disks } of await readAll(cluster, nodes, summarizeNode)) if (disks.includes(disk)) siteOf(name);
  // Last, since a missed pod is the costly mistake.
  if (at(await cluster.get(csiDrivers, '', driverOf(disk)), 'spec', 'attachRequired') !== false)
    for (const volume of own) await addPods(cluster, volume, siteOf);

  const names = new Set(own.map(({ name }) => name));
  const known = new Set([...sites.keys()].map((node) => attachmentName(disk, node)));
  for (const attachment of all) {
    const { object, node, volume, driver } = attachment;
    const mayBelong = own.length === 0 ? driver === driverOf(disk) : names.has(volume) || known.has(nameOf(object));
    if (!mayBelong || nameOf(object) !== attachmentName(disk, node)) continue;
    if (names.has(volume) || !(await isForeign(cluster, disk, attachment))) siteOf(node).attachment = attachment;
    else sites.delete(node);
  }
  return [...sites.values()];
}
