/** The management operations that exclude each other, and which one a cluster is in. */

import { CLUSTER_RESOURCE } from '../apiserver/tenants/cluster-resource.ts';
import { ifAbsent, type StoredSettings, underlyingState } from '../apiserver/tenants/settings.ts';
import type { Tenant } from '../apiserver/tenants/tenant.ts';
import { withCause } from '../machinery/status/server-causes.ts';
import { conflict, type StatusError } from '../machinery/status/status.ts';
import { parseJson } from '../protocol/storage/json-record.ts';
import { LAYOUT_KEY, type Layout } from '../protocol/storage/layout.ts';
import { OPERATION_KEY } from '../protocol/storage/operation-record.ts';

/** The records in which operations keep their progress. */
export const RESTORE_KEY = '/gunwale/restore';
export const REBUILD_KEY = '/gunwale/rebuild';
export const ENCRYPTION_KEY = '/gunwale/encryption';

export type OperationKind = 'rebuild' | 'provisioning' | 'restore' | 'shards' | 'encryption' | 'move' | 'version';

/** The value at `OPERATION_KEY` in `main`. */
export interface OperationRecord {
  /** The last operation that has begun. It is in progress until its own records say that it is complete. */
  operation?: OperationKind | undefined;
  /** Of the Cluster object that the last run of the controller had read. Absent: 1. */
  generation?: number | undefined;
}

interface Progress {
  settings: StoredSettings | undefined;
  record: OperationRecord | undefined;
  restore: { phase: string } | undefined;
  rebuild: { phase: string } | undefined;
  encryption: { phase: string } | undefined;
  layout: Layout | undefined;
}

const isRestoring = ({ restore }: Progress): boolean => ['Clearing', 'Writing'].includes(restore?.phase ?? '');

/**
 * An operation ends with its own last write, so a crash cannot leave a finished one in the way, and one that an earlier
 * release began or ended is recognized. Earlier releases may have left several. They finish in this order.
 */
const OPERATIONS: Record<OperationKind, { name: string; isUnfinished(progress: Progress): boolean }> = {
  rebuild: {
    name: 'restore from a backup',
    // A crash can leave its record behind on a cluster that serves, and a later restore has the same state.
    isUnfinished: (progress) =>
      (progress.rebuild?.phase ?? 'Done') !== 'Done' &&
      underlyingState(progress.settings) === 'restoring' &&
      !isRestoring(progress),
  },
  provisioning: { name: 'provisioning', isUnfinished: ({ settings }) => underlyingState(settings) === 'provisioning' },
  restore: { name: 'restore', isUnfinished: isRestoring },
  shards: { name: 'change of shards', isUnfinished: ({ settings }) => settings?.resharding !== undefined },
  // Its later phases only wait for replicas, and replace them in a move.
  encryption: {
    name: 'rotation of the data key',
    isUnfinished: ({ encryption }) => ['rewrite', 'compact'].includes(encryption?.phase ?? ''),
  },
  // A move that waits for a lost replica or shard gives way to the others.
  move: { name: 'move', isUnfinished: ({ record, layout }) => record?.operation === 'move' && layout?.moving === true },
  // Its check changes nothing, and the change is one write.
  version: { name: 'change of version', isUnfinished: () => false },
};

export async function operationInProgress(tenant: Tenant): Promise<OperationKind | undefined> {
  const keys = [OPERATION_KEY, RESTORE_KEY, REBUILD_KEY, ENCRYPTION_KEY, LAYOUT_KEY];
  const [settings, result] = await Promise.all([
    tenant.settings(),
    tenant.keyspace().get(keys, { type: 'linearizable' }).catch(ifAbsent),
  ]);
  const [record, restore, rebuild, encryption, layout] = result?.records ?? [];
  const progress: Progress = {
    settings,
    record: parseJson(record),
    restore: parseJson(restore),
    rebuild: parseJson(rebuild),
    encryption: parseJson(encryption),
    layout: parseJson(layout),
  };
  return (Object.keys(OPERATIONS) as OperationKind[]).find((kind) => OPERATIONS[kind].isUnfinished(progress));
}

export const waitMessage = (kind: OperationKind, met: OperationKind): string =>
  `the ${OPERATIONS[kind].name} waits for the ${OPERATIONS[met].name} that is in progress`;

export function operationConflict(cluster: string, met: OperationKind): StatusError {
  const why = `its ${OPERATIONS[met].name} is in progress: try again when that is complete`;
  return withCause('OperationInProgress', conflict(CLUSTER_RESOURCE, cluster, why));
}
