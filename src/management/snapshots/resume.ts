import type { ManagedCluster } from '../operations.ts';
import { markRestore, restoreMarker } from './marker.ts';
import { isCommitted, RestoreRecord } from './restore-record.ts';

/**
 * Hands an unfinished restore back to the controller. A recovery can take the cluster back into a restore that had
 * ended, and one of `system` can lose the marker.
 */
export async function resumeRestore(
  { deployment, tenant }: Pick<ManagedCluster, 'deployment' | 'tenant'>,
  known?: RestoreRecord,
): Promise<void> {
  const restore = (known ?? (await RestoreRecord.read(tenant)))?.value;
  if (restore === undefined || !(restore.phase === 'Verified' || isCommitted(restore))) return;
  const { records } = await deployment.system.keyspace().get([restoreMarker(tenant.ref)], { type: 'linearizable' });
  if (records[0] === undefined) await markRestore(deployment, tenant);
}
