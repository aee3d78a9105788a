import type { ManagedCluster } from '../operations.ts';
import { markRestore, restoreMarker } from './marker.ts';
import { RestoreRecord } from './restore-record.ts';

/**
 * Hands an unfinished restore back to the controller, which completes it or lets its upload expire. A recovery can take the cluster back into a restore that had
 * ended, and one of `system` can lose the marker.
 */
export async function resumeRestore(
  { deployment, tenant }: Pick<ManagedCluster, 'deployment' | 'tenant'>,
  known?: RestoreRecord,
): Promise<void> {
  const restore = (known ?? (await RestoreRecord.read(tenant)))?.value;
  if (restore === undefined || restore.phase === 'Done' || restore.phase === 'Aborted') return;
  const { records } = await deployment.system.keyspace().get([restoreMarker(tenant.ref)], { type: 'linearizable' });
  if (records[0] === undefined) await markRestore(deployment, tenant);
}
