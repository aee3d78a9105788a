/** Whether a pod can use its volumes on a node. */

import { inNamespace, nameOf } from '../../../apiserver/resources/change.ts';
import { at, mapOf, text, texts } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { type Filter, type Rejection, resolvable, type Snapshot, type Storage, unresolvable } from './snapshot.ts';
import type { Node, Shape } from './summaries.ts';
import { claimsOf, classOf, volumeAssigner, volumeOf } from './volume-binding.ts';

const BETA_TOPOLOGY = 'failure-domain.beta.kubernetes.io/';
const TOPOLOGY = 'topology.kubernetes.io/';
const ZONE_LABELS = [BETA_TOPOLOGY, TOPOLOGY].flatMap((prefix) => [`${prefix}zone`, `${prefix}region`]);
const IN_USE =
  'node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by another pod';

function disksCollide(a: JsonObject, b: JsonObject): boolean {
  const same = (source: string, ...fields: string[]): boolean =>
    a[source] !== undefined && fields.every((field) => at(a, source, field) === at(b, source, field));
  const written = (source: string): boolean => !(at(a, source, 'readOnly') && at(b, source, 'readOnly'));
  const sharesMonitor = texts(at(a, 'rbd', 'monitors')).some((one) => texts(at(b, 'rbd', 'monitors')).includes(one));
  return (
    same('awsElasticBlockStore', 'volumeID') ||
    (same('gcePersistentDisk', 'pdName') && written('gcePersistentDisk')) ||
    (same('iscsi', 'iqn') && written('iscsi')) ||
    (sharesMonitor && same('rbd', 'pool', 'image') && written('rbd'))
  );
}

function isClaimedExclusively(snapshot: Snapshot, claim: KubeObject): boolean {
  if (!texts(at(claim, 'spec', 'accessModes')).includes('ReadWriteOncePod')) return false;
  const users = snapshot.count(
    `claim ${inNamespace(claim)}`,
    ({ shape }) =>
      shape.namespace === claim.metadata.namespace && shape.claims.some(({ name }) => name === nameOf(claim)),
  );
  return users.size > 0;
}

/** A volume as its CSI driver counts it. */
interface Attachable {
  driver: string;
  handle: string;
}

function attachableOf(volume: KubeObject): Attachable {
  const { driver, volumeHandle } = mapOf(at(volume, 'spec', 'csi'));
  return { driver: text(driver), handle: text(volumeHandle) };
}

const attachablesOf = (storage: Storage, shape: Shape): Attachable[] =>
  claimsOf(storage, shape).map((claim) => {
    const volume = volumeOf(storage, claim);
    if (volume !== undefined) return attachableOf(volume);
    return { driver: text(storage.classes.get(classOf(claim))?.provisioner), handle: inNamespace(claim) };
  });

function exceedsLimit(storage: Storage, shape: Shape, node: Node): boolean {
  const limits = storage.limits.get(node.name);
  if (limits === undefined) return false;
  const present = [
    ...[...node.pods].flatMap((pod) => attachablesOf(storage, pod.shape)),
    ...limits.attached.flatMap((name) => storage.volumes.get(name) ?? []).map(attachableOf),
  ];
  const all = [...present, ...attachablesOf(storage, shape)];
  return [...limits.counts].some(([name, limit]) => {
    const countOf = (volumes: Attachable[]): number =>
      new Set(volumes.filter(({ driver }) => driver === name).map(({ handle }) => handle)).size;
    return countOf(all) > Math.max(limit, countOf(present));
  });
}

/** A node without any zone label is in every zone. */
function isInZone({ metadata }: KubeObject, { labels }: Node): boolean {
  if (ZONE_LABELS.every((key) => labels[key] === undefined)) return true;
  return ZONE_LABELS.every((key) => {
    const zones = metadata.labels?.[key];
    return !zones || zones.split('__').includes(labels[key] ?? labels[key.replace(BETA_TOPOLOGY, TOPOLOGY)] ?? '');
  });
}

export function volumeFilter(snapshot: Snapshot, shape: Shape): Filter {
  if (shape.claims.length + shape.disks.length === 0) return () => undefined;
  const { storage } = snapshot;
  const claims = claimsOf(storage, shape);
  const volumes = claims.flatMap((claim) => volumeOf(storage, claim) ?? []);
  const isTaken = claims.some((claim) => isClaimedExclusively(snapshot, claim));
  const assign = volumeAssigner(storage, shape);
  const drivers = attachablesOf(storage, shape).map(({ driver }) => driver);
  return (node): Rejection | undefined => {
    const isMounted = (disk: JsonObject): boolean =>
      [...node.pods].some((pod) => pod.shape.disks.some((other) => disksCollide(disk, other)));
    if (shape.disks.some(isMounted)) return resolvable('node(s) had no available disk');
    if (isTaken) return resolvable(IN_USE);
    const missing = drivers.find((driver) => storage.requiredDrivers.get(driver)?.has(node.name) === false);
    if (missing !== undefined) return resolvable(`${missing} CSI driver is not installed on the node`);
    if (exceedsLimit(storage, shape, node)) return resolvable('node(s) exceed max volume count');
    const assigned = assign(node);
    if ('reasons' in assigned) return assigned;
    return volumes.every((one) => isInZone(one, node))
      ? undefined
      : unresolvable('node(s) had no available volume zone');
  };
}
