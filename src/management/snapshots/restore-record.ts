/** The state of a cluster's latest restore. Every write of a restore is conditional on this record. */
import { type Condition, type Operation, type Revision, STAGING_PREFIX } from '../../protocol/keyspace.ts';
import { applyConflict } from '../../status/status.ts';
import type { Tenant } from '../../tenants/tenant.ts';
import type { ReadState } from './format.ts';
import type { CopySize } from './storage-limit.ts';
import { putJson } from './writer.ts';

export const RESTORE_KEY = '/gunwale/restore';

export const partKey = (index: number): string => `${STAGING_PREFIX}${index}`;

/** What clients see. From `Clearing` on, a restore is committed and always finishes. */
export interface RestoreStatus {
  id: string;
  phase: 'Uploading' | 'Verified' | 'Clearing' | 'Writing' | 'Done' | 'Aborted';
  parts: number;
  partsWritten: number;
  /** A warning, or why it was aborted. */
  message?: string | undefined;
}

export interface Restore extends RestoreStatus, CopySize {
  read: ReadState;
  policyBytes: number;
  /** Identifies the last part, so that a client can repeat it. */
  lastPart: string;
  /** When it is aborted unless committed. */
  expiresAt: number;
  /** The last restore that finished before this one began. Its client may still be polling. */
  previous: RestoreStatus | undefined;
}

export const isCommitted = ({ phase }: RestoreStatus): boolean => phase === 'Clearing' || phase === 'Writing';

const changed = (): Error => applyConflict('another request has changed the restore of this cluster', []);

export class RestoreRecord {
  readonly #tenant: Tenant;
  #revision: Revision | undefined;
  value: Restore;

  /** Without a revision, the record must not exist yet. */
  constructor(tenant: Tenant, value: Restore, revision?: Revision) {
    this.#tenant = tenant;
    this.value = value;
    this.#revision = revision;
  }

  static async read(tenant: Tenant): Promise<RestoreRecord | undefined> {
    const [record] = (await tenant.keyspace().get([RESTORE_KEY], { type: 'linearizable' })).records;
    return record && new RestoreRecord(tenant, JSON.parse(new TextDecoder().decode(record.value)), record.modRevision);
  }

  /** Throws 409 if the record has changed. */
  async confirm(): Promise<void> {
    const current = await RestoreRecord.read(this.#tenant);
    if (current === undefined || current.#revision !== this.#revision) throw changed();
  }

  /** Throws 409 if the record has changed. */
  async commit(operations: Operation[]): Promise<Revision[]> {
    const [key, revision] = [RESTORE_KEY, this.#revision];
    const condition: Condition = revision === undefined ? { type: 'absent', key } : { type: 'revision', key, revision };
    const result = await this.#tenant.keyspace().propose({ conditions: [condition], operations });
    if (!result.ok) throw changed();
    return result.revisions;
  }

  async update(change: Partial<Restore>, alongside: Operation[] = []): Promise<void> {
    const value = { ...this.value, ...change };
    [this.#revision] = await this.commit([putJson(RESTORE_KEY, value), ...alongside]);
    this.value = value;
  }
}
