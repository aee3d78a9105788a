/** Whether a pod can use its volumes on a node. */

import { inNamespace, nameOf } from '../../../apiserver/resources/change.ts';
import { at, mapOf, text, texts } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { stringifyJson } from '../../../machinery/codec/json/json.ts';
import { spend } from '../../../util/work-meter.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import type { PodCounts } from './counts.ts';
import type { Clue } from './label-index.ts';
import { TRAITS } from './placed-pods.ts';
import { type Filter, resolvable, type Snapshot, type Storage, unresolvable } from './snapshot.ts';
import type { Node, Shape } from './summaries.ts';
import { claimsOf, classOf, volumeAssigner, volumeOf } from './volume-binding.ts';

const BETA_TOPOLOGY = 'failure-domain.beta.kubernetes.io/';
const TOPOLOGY = 'topology.kubernetes.io/';
const ZONE_LABELS = [BETA_TOPOLOGY, TOPOLOGY].flatMap((prefix) => [`${prefix}zone`, `${prefix}region`]);
const IN_USE =
  'node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by another pod';

/** One way in which a pod reaches a disk. */
interface DiskUse {
  disk: string;
  /** The monitors of a Ceph image. Two pods mean the same one if they share any. */
  paths: string[];
  isExclusive: boolean;
}

const DISK_IDENTITY = Object.entries({
  awsElasticBlockStore: ['volumeID'],
  gcePersistentDisk: ['pdName'],
  iscsi: ['iqn'],
  rbd: ['pool', 'image'],
});

function useOf(volume: JsonObject): DiskUse {
  const [type, fields] = DISK_IDENTITY.find(([name]) => volume[name] !== undefined)!;
  const source = mapOf(volume[type]);
  const disk = JSON.stringify([type, ...fields.map((field) => source[field])]);
  const paths = type === 'rbd' ? texts(source.monitors) : [''];
  spend(50 + disk.length + 10 * paths.length);
  return { disk, paths, isExclusive: type === 'awsElasticBlockStore' || !source.readOnly };
}

/** Whether another pod's disk collides with one of these. */
function collisionTest(disks: readonly JsonObject[]): (other: JsonObject) => boolean {
  const exclusive = new Map<string, Map<string, boolean>>();
  for (const { disk, paths, isExclusive } of disks.map(useOf)) {
    const own = exclusive.get(disk) ?? new Map<string, boolean>();
    for (const path of paths) own.set(path, own.get(path) || isExclusive);
    exclusive.set(disk, own);
  }
  return (other) => {
    const { disk, paths, isExclusive } = useOf(other);
    const own = exclusive.get(disk);
    return paths.some((path) => (isExclusive ? own?.has(path) : own?.get(path)));
  };
}

function* diskHolders({ placed }: Snapshot, { disks }: Shape): Sliced<PodCounts> {
  if (disks.length === 0) return new Map();
  const collides = collisionTest(disks);
  return yield* placed.count(`disks ${stringifyJson(disks)}`, [[TRAITS.disks, ['']]], ({ shape }) =>
    shape.disks.some(collides),
  );
}

function* isAnyClaimedExclusively(
  snapshot: Snapshot,
  { namespace }: Shape,
  claims: readonly KubeObject[],
): Sliced<boolean> {
  const names = new Set<string>();
  for (const claim of claims) {
    const modes = texts(at(claim, 'spec', 'accessModes'));
    yield 2 * modes.length;
    if (modes.includes('ReadWriteOncePod')) names.add(nameOf(claim));
  }
  if (names.size === 0) return false;
  const clues: Clue[] = [
    [TRAITS.namespace, [namespace]],
    [TRAITS.claim, [...names]],
  ];
  const users = yield* snapshot.placed.count(`claims ${namespace} ${[...names]}`, clues, ({ shape }) => {
    spend(3 * shape.claims.length);
    return shape.namespace === namespace && shape.claims.some(({ name }) => names.has(name));
  });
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

function* exceedsLimit(storage: Storage, wanted: readonly Attachable[], node: Node): Sliced<boolean> {
  const limits = storage.limits.get(node.name);
  if (limits === undefined) return false;
  const handles = new Map<string, Set<string>>();
  /** Returns whether the volume is a new one, and too many. */
  const attach = ({ driver, handle }: Attachable): boolean => {
    spend(50);
    const own = handles.get(driver) ?? new Set();
    handles.set(driver, own);
    return !own.has(handle) && own.add(handle).size > (limits.counts.get(driver) ?? Infinity);
  };
  for (const { shape } of node.pods) {
    yield 20;
    for (const one of attachablesOf(storage, shape)) attach(one);
  }
  for (const volume of limits.attached.flatMap((name) => storage.volumes.get(name) ?? [])) attach(attachableOf(volume));
  return wanted.some(attach);
}

/** A node without any zone label is in every zone. */
function isInZone({ metadata }: KubeObject, { labels }: Node): boolean {
  if (ZONE_LABELS.every((key) => labels[key] === undefined)) return true;
  return ZONE_LABELS.every((key) => {
    const zones = metadata.labels?.[key];
    return !zones || zones.split('__').includes(labels[key] ?? labels[key.replace(BETA_TOPOLOGY, TOPOLOGY)] ?? '');
  });
}

export function* volumeFilter(snapshot: Snapshot, shape: Shape): Sliced<Filter> {
  const { storage } = snapshot;
  const claims = claimsOf(storage, shape);
  const volumes = claims.flatMap((claim) => volumeOf(storage, claim) ?? []);
  const isTaken = yield* isAnyClaimedExclusively(snapshot, shape, claims);
  const assign = yield* volumeAssigner(storage, shape);
  const attachables = attachablesOf(storage, shape);
  const drivers = attachables.map(({ driver }) => driver);
  const holders = yield* diskHolders(snapshot, shape);
  return function* (node) {
    if (holders.has(node)) return resolvable('node(s) had no available disk');
    if (claims.length === 0) return undefined;
    yield 50 * claims.length;
    if (isTaken) return resolvable(IN_USE);
    const missing = drivers.find((driver) => storage.requiredDrivers.get(driver)?.has(node.name) === false);
    if (missing !== undefined) return resolvable(`${missing} CSI driver is not installed on the node`);
    if (yield* exceedsLimit(storage, attachables, node)) return resolvable('node(s) exceed max volume count');
    const assigned = yield* assign(node);
    if ('reasons' in assigned) return assigned;
    return volumes.every((one) => isInZone(one, node))
      ? undefined
      : unresolvable('node(s) had no available volume zone');
  };
}
