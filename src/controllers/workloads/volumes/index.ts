import { isServed } from '../../../apiserver/config/served-apis.ts';
import { ATTACHER_ACCOUNT } from '../../../apiserver/resources/workload-triggers/attachments.ts';
import { BINDER_ACCOUNT } from '../../../apiserver/resources/workload-triggers/volumes.ts';
import { type Controllers, managed, retryingConflicts } from '../../runtime/controller.ts';
import { bySubject } from '../subjects.ts';
import { syncDisk } from './attach.ts';
import { wakeDiskOfClaim, wakeDiskOfVolume, wakeDisksOfDriver, wakeDisksOfNode } from './attach-wakes.ts';
import { syncClaim, wakeClaimsOfClass } from './claims.ts';
import { attachments } from './disk-state.ts';
import { announceExpansion, expandSimulatedVolume } from './expand.ts';
import {
  deleteSpentVolume,
  syncDefaultClass,
  syncSimulatedClaim,
  wakeAwaitingClaims,
  wakeUnprovisioned,
} from './simulated.ts';
import { syncVolume, wakeReservedVolumes } from './volumes.ts';

/** Claims that run side by side pick the same volume. More than the items that run at once. */
const ATTEMPTS = 10;

const binder = bySubject({
  claim: syncClaim,
  volume: syncVolume,
  reserved: wakeReservedVolumes,
  class: wakeClaimsOfClass,
});

const attacher = bySubject({
  disk: (cluster, disk) =>
    isServed(cluster.connection.config, attachments.groupVersion, attachments.resource)
      ? syncDisk(cluster, disk)
      : Promise.resolve(),
  volume: wakeDiskOfVolume,
  claim: wakeDiskOfClaim,
  node: wakeDisksOfNode,
  driver: wakeDisksOfDriver,
});

const simulator = bySubject({
  '': syncDefaultClass,
  claim: syncSimulatedClaim,
  awaiting: wakeAwaitingClaims,
  claims: wakeUnprovisioned,
  expand: expandSimulatedVolume,
  volume: deleteSpentVolume,
});

export const volumeControllers = {
  'persistentvolume-binder': managed(BINDER_ACCOUNT, retryingConflicts(binder, ATTEMPTS)),
  'persistentvolume-expander': managed('expand-controller', announceExpansion),
  'attach-detach': managed(ATTACHER_ACCOUNT, attacher),
  'simulated-volume': { run: retryingConflicts(simulator, ATTEMPTS) },
} satisfies Controllers;
