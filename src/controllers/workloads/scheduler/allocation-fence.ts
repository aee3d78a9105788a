/** The scheduler's side of the record that keeps an outdated plan from allocating a device. */
import { ALLOCATION_FENCE_KEY } from '../../../protocol/storage/allocation-fence.ts';
import { touch } from '../../../protocol/storage/json-record.ts';
import type { Revision } from '../../../protocol/storage/keyspace.ts';
import { conflictError } from '../../runtime/api-error.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { isHeldNow } from '../standby.ts';

export class AllocationFence {
  /** An allocation that nobody tracks may still commit: one from before a restart, or one whose outcome is unknown. */
  hasStrayWrites = true;
  #revision: Revision | undefined;

  /** The revision that allocations are conditional on. Call it before reading the claims. */
  async read(cluster: ControllerClient): Promise<Revision> {
    const { keyspace } = cluster.connection;
    if (this.hasStrayWrites) {
      this.hasStrayWrites = false;
      await keyspace.propose({ conditions: [], operations: [touch(ALLOCATION_FENCE_KEY)] }).catch((error: unknown) => {
        this.hasStrayWrites = true;
        throw error;
      });
    }
    const [record] = (await keyspace.get([ALLOCATION_FENCE_KEY], { type: 'linearizable' })).records;
    if (record === undefined) {
      this.hasStrayWrites = true;
      throw conflictError('the allocation fence is gone');
    }
    if (record.modRevision !== this.#revision && (await isHeldNow(cluster, 'kube-scheduler')))
      throw conflictError('kube-scheduler has taken over');
    this.#revision = record.modRevision;
    return record.modRevision;
  }
}
