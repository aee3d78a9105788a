import { BINDER_ACCOUNT } from '../../../../src/resources/workload-triggers/volumes.ts';
import type { Handler } from '../../cluster.ts';
import { isConflict } from '../../connection.ts';
import { type Controllers, managed } from '../controller.ts';
import { bySubject } from '../subjects.ts';
import { syncClaim, wakeClaimsOfClass } from './claims.ts';
import { deleteSpentVolume, provisionVolume, syncDefaultClass } from './simulated.ts';
import { syncVolume, wakeReservedVolumes } from './volumes.ts';

/** More than the items that run at once. */
const ATTEMPTS = 10;

/** Claims that run side by side pick the same volume. Those that lose pick again without a delay. */
const retrying =
  (handler: Handler): Handler =>
  async (cluster, item) => {
    for (let attempt = 1; ; attempt++)
      try {
        return (await handler(cluster, item)) ?? 'done';
      } catch (error) {
        if (!isConflict(error) || attempt === ATTEMPTS) throw error;
      }
  };

const binder = bySubject({
  claim: syncClaim,
  volume: syncVolume,
  reserved: wakeReservedVolumes,
  class: wakeClaimsOfClass,
});

export const volumeControllers: Controllers = {
  'persistentvolume-binder': managed(BINDER_ACCOUNT, retrying(binder)),
  'simulated-volume': { run: bySubject({ '': syncDefaultClass, claim: provisionVolume, volume: deleteSpentVolume }) },
};
