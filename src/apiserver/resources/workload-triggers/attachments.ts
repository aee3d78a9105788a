/** Wakes the controller that attaches CSI volumes. Simulated nodes and volumes make no work for it. */

import { at, objects, text, texts } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { isSimulated, simulatedIndex } from '../../../machinery/meta/simulation.ts';
import { STORAGE_PROVISIONER } from '../../../machinery/meta/volumes.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import { controllerUser } from '../../authn/loopback.ts';
import { became, edited, inNamespace, isNew, nameOf, type Triggered } from '../change.ts';
import { ephemeralVolumesOf, isDeleting, isReady, isTerminal, nodeNameOf, phaseOf, taintsOf } from '../controlled.ts';
import { containerStatusesOf } from '../pod-warnings.ts';
import type { Triggers, WorkloadChange } from './types.ts';
import { annotation, isSimulatedVolume, SIMULATED_PROVISIONER, volumeNameOf } from './volumes.ts';

export const ATTACHER_ACCOUNT = 'attachdetach-controller';
/** Of a volume's name in a node's status. */
export const CSI_PREFIX = 'kubernetes.io/csi/';

/** The subject of `disk` is `DRIVER^HANDLE`. The other kinds find the disks that they concern. */
export const attachWork = (kind: 'disk' | 'volume' | 'claim' | 'node' | 'driver', subject: string): WorkItem =>
  controllerWork('attach-detach', `${kind}:${subject}`);

/** Several PersistentVolumes may name one disk. */
export function diskOf(volume: KubeObject): string | undefined {
  const driver = text(at(volume, 'spec', 'csi', 'driver'));
  if (driver === '' || isSimulatedVolume(volume)) return undefined;
  return `${driver}^${text(at(volume, 'spec', 'csi', 'volumeHandle'))}`;
}

const disksIn = (names: readonly string[]): string[] =>
  names.filter((name) => name.startsWith(CSI_PREFIX)).map((name) => name.slice(CSI_PREFIX.length));

export const attachedDisks = (node: KubeObject): string[] =>
  disksIn(objects(at(node, 'status', 'volumesAttached')).map(({ name }) => text(name)));

export const disksInUse = (node: KubeObject): string[] => disksIn(texts(at(node, 'status', 'volumesInUse')));

export const wantsAttachments = (node: KubeObject): boolean =>
  annotation(node, 'volumes.kubernetes.io/controller-managed-attach-detach') !== undefined && !isSimulated(node);

export const hasOutOfServiceTaint = (node: KubeObject): boolean =>
  taintsOf(node).some(({ key }) => key === 'node.kubernetes.io/out-of-service');

export const namedClaimsOf = (pod: KubeObject): string[] =>
  objects(at(pod, 'spec', 'volumes'))
    .map((volume) => text(at(volume, 'persistentVolumeClaim', 'claimName')))
    .filter((name) => name !== '');

export const ephemeralClaimsOf = (pod: KubeObject): string[] =>
  ephemeralVolumesOf(pod).map(({ name }) => `${nameOf(pod)}-${text(name)}`);

/** Whether no container of the pod runs, or ever will. */
export const hasStopped = (pod: KubeObject): boolean =>
  isTerminal(pod) ||
  (isDeleting(pod) &&
    containerStatusesOf(pod).every(
      ({ state }) => at(state, 'terminated') !== undefined || at(state, 'waiting') !== undefined,
    ));

export const claimWorkOf = (pod: KubeObject): WorkItem[] =>
  [...namedClaimsOf(pod), ...ephemeralClaimsOf(pod)].map((name) => attachWork('claim', inNamespace(pod, name)));

function pod({ object, old, gone }: WorkloadChange): Triggered {
  const node = nodeNameOf(object);
  if (node === '' || simulatedIndex(node) !== undefined) return [];
  const needsVolumes = (one: KubeObject | undefined): boolean =>
    one !== undefined && nodeNameOf(one) !== '' && !hasStopped(one);
  return gone || needsVolumes(object) !== needsVolumes(old) ? claimWorkOf(object) : [];
}

function node(change: WorkloadChange): Triggered {
  const { object, old, writer } = change;
  if (writer === controllerUser(ATTACHER_ACCOUNT)) return [];
  const missingFrom = (from: readonly string[], rest: readonly string[]): string[] => {
    const kept = new Set(rest);
    return from.filter((disk) => !kept.has(disk));
  };
  const [attached, inUse] = [attachedDisks(object), disksInUse(object)];
  const concernsAll = old === undefined || isReady(old) !== isReady(object) || became(change, hasOutOfServiceTaint);
  const wasAttached = old === undefined ? [] : attachedDisks(old);
  const disks = [
    ...(concernsAll ? [...attached, ...inUse] : missingFrom(attached, wasAttached)),
    ...missingFrom(wasAttached, attached),
    ...missingFrom(old === undefined ? [] : disksInUse(old), inUse),
  ];
  return [
    ...disks.map((disk) => attachWork('disk', disk)),
    became(change, wantsAttachments) && { ...attachWork('node', nameOf(object)), ifTerm: `node:${nameOf(object)}` },
  ];
}

function volume(change: WorkloadChange): Triggered {
  const disk = diskOf(change.object);
  const paths = [
    ['spec', 'claimRef'],
    ['spec', 'accessModes'],
    ['status', 'phase'],
  ];
  const changed = change.old === undefined || paths.some((path) => edited(change, ...path));
  return [disk !== undefined && changed && attachWork('disk', disk)];
}

function claim(change: WorkloadChange): Triggered {
  const { object } = change;
  const isReal = annotation(object, STORAGE_PROVISIONER) !== SIMULATED_PROVISIONER;
  return [isReal && became(change, (one) => phaseOf(one) === 'Bound') && attachWork('volume', volumeNameOf(object))];
}

function attachment(change: WorkloadChange): Triggered {
  const { object, gone, writer } = change;
  const name = text(at(object, 'spec', 'source', 'persistentVolumeName'));
  const isForeign = isNew(change) && writer !== controllerUser(ATTACHER_ACCOUNT);
  const changed = gone || isForeign || edited(change, 'status', 'attached');
  const errorChanged = edited(change, 'status', 'attachError', 'message');
  return [name !== '' && (changed || errorChanged) && attachWork('volume', name)];
}

export const attachmentTriggers: Triggers = {
  '/Pod': pod,
  '/Node': node,
  '/PersistentVolume': volume,
  '/PersistentVolumeClaim': claim,
  'storage.k8s.io/VolumeAttachment': attachment,
  'storage.k8s.io/CSIDriver': ({ object, old }) => [old === undefined && attachWork('driver', nameOf(object))],
};
