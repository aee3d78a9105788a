/** The state of a cluster's latest restore. Each change is conditional on the last, because the client and the controller both make them. */

import type { Tenant } from '../../apiserver/tenants/tenant.ts';
import type { Release } from '../../machinery/api/releases.ts';
import { applyConflict } from '../../machinery/status/status.ts';
import { readJson } from '../../protocol/storage/json-record.ts';
import { STAGING_PREFIX } from '../../protocol/storage/keyspace.ts';
import { GuardedRecord } from '../guarded-record.ts';
import { RESTORE_KEY } from '../operation-state.ts';
import type { Findings } from '../versions/check.ts';
import type { ReadState } from './format.ts';
import type { NodeCensus } from './real-nodes.ts';
import type { CopySize } from './storage-limit.ts';

export const VERSION_CHANGED = "the cluster's Kubernetes version has changed since the upload began";

export const partKey = (index: number): string => `${STAGING_PREFIX}${index}`;

/** What clients see. From `Clearing` on, a restore is committed and always finishes. */
export interface RestoreStatus {
  id: string;
  phase: 'Uploading' | 'Verified' | 'Clearing' | 'Writing' | 'Done' | 'Aborted';
  parts: number;
  partsWritten: number;
  /** A warning, or why it was aborted. */
  message?: string | undefined;
  /** The controller replaces these after `Done`, which stops the cluster once more. */
  lostShards?: string[] | undefined;
}

export interface Restore extends RestoreStatus, CopySize {
  read: ReadState;
  policyBytes: number;
  /** The cluster was created for this snapshot, so its settings are requests about these objects. */
  isClone?: boolean;
  /** The snapshot is of another cluster, whose real nodes give way to simulated ones. */
  replacesNodes?: boolean;
  census?: NodeCensus;
  /** The events do not fit, so none is restored. */
  dropsEvents?: boolean;
  /** The cluster's version, for which the objects are checked. Absent in the uploads of earlier releases. */
  kubernetesVersion?: Release;
  /** The objects so far that do not fit that version. */
  blockers?: Findings;
  /** Identifies the last part, so that a client can repeat it. */
  lastPart: string;
  /** When it is aborted unless committed. */
  expiresAt: number;
  /** The last restore that finished before this one began. Its client may still be polling. */
  previous: RestoreStatus | undefined;
}

export function addNotice(restore: RestoreStatus, notice: string | undefined): void {
  if (notice === undefined) return;
  restore.message = restore.message === undefined ? notice : `${restore.message}; ${notice}`;
}

export const isCommitted = ({ phase }: RestoreStatus): boolean => phase === 'Clearing' || phase === 'Writing';

export class RestoreRecord extends GuardedRecord<Restore> {
  protected readonly key: string = RESTORE_KEY;

  static async read(tenant: Tenant): Promise<RestoreRecord | undefined> {
    const stored = await readJson<Restore>(tenant.keyspace(), RESTORE_KEY);
    return stored && new RestoreRecord(tenant, stored.value, stored.revision);
  }

  protected changed(): Error {
    return applyConflict('another request has changed the restore of this cluster', []);
  }
}
