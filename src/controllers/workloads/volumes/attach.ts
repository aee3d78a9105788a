/**
 * Attaches a CSI disk to the nodes of its pods, and detaches it from the others. An external attacher does the work.
 *
 * Unlike upstream, a VolumeAttachment of this controller that no pod needs is deleted at once, not at the next start,
 * and the wait for a forced detach survives a restart.
 */

import { nameOf } from '../../../apiserver/resources/change.ts';
import { isReady } from '../../../apiserver/resources/controlled.ts';
import {
  attachedDisks,
  CSI_PREFIX,
  ATTACHER_ACCOUNT as component,
  disksInUse,
  hasOutOfServiceTaint,
  wantsAttachments,
} from '../../../apiserver/resources/workload-triggers/attachments.ts';
import { at, objects } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { isLostRace, isRejection } from '../../runtime/api-error.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { pathOf } from '../../runtime/connection.ts';
import { inform, warn } from '../../runtime/events.ts';
import { againIn, type Outcome } from '../../runtime/outcome.ts';
import { attemptAll } from '../../runtime/write.ts';
import { EVENTS_PER_RUN } from '../pods.ts';
import { attachments, newAttachment, nodes, type Site, sitesOf } from './disk-state.ts';

const UNMOUNT_TIMEOUT_MS = 360_000;
const ATTACH_TIMEOUT_MS = 120_000;
/** The disks of one node race for its status. */
const ATTEMPTS = 10;

/** By node, since when a detach has waited for the kubelet. 0 if the node was deleted under the disk's pods. */
type Waits = Map<string, number>;

interface Context {
  cluster: ControllerClient;
  disk: string;
  sites: readonly Site[];
  waits: Waits;
  /** The sites that may get a new attachment. */
  granted: Set<Site>;
}

/** Fails with a conflict if the node has changed, as when its kubelet has begun to mount the disk. */
async function setListed({ cluster, disk }: Context, node: KubeObject | undefined, listed: boolean): Promise<boolean> {
  if (node === undefined || attachedDisks(node).includes(disk) === listed) return false;
  const name = CSI_PREFIX + disk;
  const others = objects(at(node, 'status', 'volumesAttached')).filter((entry) => entry.name !== name);
  const all = listed ? [...others, { name, devicePath: '' }] : others;
  await cluster.patch(nodes, node, { status: { volumesAttached: all.length > 0 ? all : null } }, 'status');
  return true;
}

async function reportFailure(
  cluster: ControllerClient,
  { pods }: Site,
  messageFor: (pod: KubeObject) => string,
): Promise<void> {
  for (const pod of pods.slice(0, EVENTS_PER_RUN))
    await warn(cluster, pod, { component, reason: 'FailedAttachVolume', message: messageFor(pod), once: true });
}

const reportCause = (cluster: ControllerClient, site: Site, cause: string): Promise<void> =>
  reportFailure(cluster, site, () => `AttachVolume.Attach failed for volume "${site.volume?.name}" : ${cause}`);

function multiAttachCause({ metadata }: KubeObject, users: readonly KubeObject[]): string {
  if (users.length === 0)
    return 'Volume is already exclusively attached to one node, waiting on detach before it can be attached to another node';
  const local = users.filter((user) => user.metadata.namespace === metadata.namespace).map(nameOf);
  const elsewhere = local.length < users.length && `${users.length - local.length} pod(s) in different namespaces`;
  const parts = [local.length > 0 && `pod(s) ${local.join(', ')}`, elsewhere].filter(Boolean);
  return `Volume is already used by ${parts.join(' and ')}`;
}

/** Each step returns when to look again. */
async function attach(context: Context, site: Site, node: KubeObject | undefined): Promise<number> {
  const { cluster, sites, waits, granted } = context;
  const { attachment, volume, pods } = site;
  if (node === undefined && attachment?.attached) waits.set(site.node, 0);
  else waits.delete(site.node);
  if (!attachment?.attached) await setListed(context, node, false);
  else if (!attachment.deleting && (await setListed(context, node, true))) {
    const message = `AttachVolume.Attach succeeded for volume "${attachment.volume}" `;
    for (const pod of pods.slice(0, EVENTS_PER_RUN))
      await inform(cluster, pod, { component, reason: 'SuccessfulAttachVolume', message });
  }
  if (volume === undefined || node === undefined || !wantsAttachments(node)) return Infinity;
  if (attachment !== undefined) {
    if (attachment.attached || attachment.deleting) return Infinity;
    const timeout = attachment.createdAt + ATTACH_TIMEOUT_MS;
    if (attachment.error === '' && timeout > cluster.now) return timeout;
    const handle = volume.disk.slice(attachment.driver.length + 1);
    const late = `timed out waiting for external-attacher of ${attachment.driver} CSI driver to attach volume ${handle}`;
    await reportCause(cluster, site, attachment.error || late);
    return Infinity;
  }
  const rivals = volume.isShared ? [] : sites;
  const holders = rivals.filter((other) => other !== site && (other.attachment !== undefined || granted.has(other)));
  if (holders.length === 0) {
    granted.add(site);
    await cluster.api.create(pathOf(attachments, ''), newAttachment(volume, site.node));
    return cluster.now + ATTACH_TIMEOUT_MS;
  }
  const users = holders.flatMap((holder) => holder.pods);
  await cluster.meter.spend(3 * sites.length + 50 * users.length);
  if (holders.some((holder) => holder.attachment?.attached && !holder.attachment.deleting))
    await reportFailure(
      cluster,
      site,
      (pod) => `Waiting for detach for volume "${volume.name}" ${multiAttachCause(pod, users)}`,
    );
  return Infinity;
}

/** A kubelet mounts only what its node lists as attached, so that entry goes first. */
async function detach(context: Context, site: Site, node: KubeObject | undefined): Promise<number> {
  const { cluster, disk, waits } = context;
  const { attachment } = site;
  const isMounted = node === undefined ? waits.has(site.node) : disksInUse(node).includes(disk);
  if (attachment !== undefined && !attachment.deleting && isMounted && !(node && hasOutOfServiceTaint(node))) {
    const since = waits.get(site.node) || cluster.now;
    waits.set(site.node, since);
    if (node !== undefined && isReady(node)) return Infinity;
    if (since + UNMOUNT_TIMEOUT_MS > cluster.now) return since + UNMOUNT_TIMEOUT_MS;
  }
  await setListed(context, node, false);
  if (attachment !== undefined && !attachment.deleting) await cluster.delete(attachments, attachment.object);
  waits.delete(site.node);
  return Infinity;
}

async function syncSite(context: Context, site: Site): Promise<number> {
  for (let attempt = 1; ; attempt++) {
    const node = await context.cluster.get(nodes, '', site.node);
    try {
      return await (site.pods.length > 0 ? attach : detach)(context, site, node);
    } catch (error) {
      if (!isLostRace(error) || context.granted.has(site) || attempt === ATTEMPTS) throw error;
    }
  }
}

export async function syncDisk(cluster: ControllerClient, disk: string): Promise<Outcome> {
  const key = `disk ${disk}`;
  const sites = await sitesOf(cluster, disk);
  const attached = new Set(sites.filter(({ attachment }) => attachment !== undefined).map(({ node }) => node));
  const noted = (await cluster.notes.get<[string, number][]>(key)) ?? [];
  const waits: Waits = new Map(noted.filter(([node]) => attached.has(node)));
  const context: Context = { cluster, disk, sites, waits, granted: new Set() };
  let due = Infinity;
  const failures = await attemptAll(cluster, sites, async (site) => {
    const next = await syncSite(context, site);
    due = Math.min(due, next);
  });
  await cluster.notes.set(key, waits.size > 0 ? [...waits].sort() : undefined);
  for (const { item, error } of failures) {
    cluster.fail();
    if (isRejection(error)) await reportCause(cluster, item, error.message);
  }
  return againIn(Math.max(0, due - cluster.now));
}
