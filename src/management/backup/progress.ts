/** How far a cluster's rebuild has come. Every write of objects is conditional on this record. */
import type { Config } from '../../config/index.ts';
import type { Condition, Operation, Revision } from '../../protocol/keyspace.ts';
import type { Placement } from '../../protocol/placement.ts';
import { REVISIONS_PER_MS } from '../../protocol/recovery.ts';
import { conflict } from '../../status/status.ts';
import { CLUSTER_RESOURCE } from '../../tenants/cluster-resource.ts';
import type { Tenant } from '../../tenants/tenant.ts';
import { shardKeys } from '../snapshots/reader.ts';
import { putJson } from '../snapshots/writer.ts';
import type { RebuildRequest, RebuildStatus } from './protocol.ts';

const KEY = '/gunwale/rebuild';

export interface Rebuild extends RebuildStatus, Omit<RebuildRequest, 'head'> {
  /** As saved. */
  suspended: boolean;
  placement: Placement | undefined;
}

export class Progress {
  readonly tenant: Tenant;
  #revision: Revision | undefined;
  value: Rebuild;

  /** Without a revision, the record must not exist yet. */
  constructor(tenant: Tenant, value: Rebuild, revision?: Revision) {
    this.tenant = tenant;
    this.value = value;
    this.#revision = revision;
  }

  static async read(tenant: Tenant): Promise<Progress | undefined> {
    const [record] = (await tenant.keyspace().get([KEY], { type: 'linearizable' })).records;
    return record && new Progress(tenant, JSON.parse(new TextDecoder().decode(record.value)), record.modRevision);
  }

  get status(): RebuildStatus {
    return { phase: this.value.phase, lines: this.value.lines };
  }

  /** As in a restore, this lifts the revision above any that was served, frees history and suspends the storage quota. */
  advance(now: Date, config?: Config): Operation[] {
    const advanceTo = Math.max(now.getTime() * REVISIONS_PER_MS, this.value.revision + 1);
    return (config ? shardKeys(config) : [KEY]).map((key) => ({ type: 'compact', key, advanceTo }));
  }

  /** Throws 409 if the record has changed. */
  async commit(operations: Operation[]): Promise<Revision[]> {
    const [key, revision] = [KEY, this.#revision];
    const condition: Condition = revision === undefined ? { type: 'absent', key } : { type: 'revision', key, revision };
    const result = await this.tenant.keyspace().propose({ conditions: [condition], operations });
    if (!result.ok) throw conflict(CLUSTER_RESOURCE, this.tenant.ref.name, 'another command is rebuilding it');
    return result.revisions;
  }

  async update(change: Partial<Rebuild>, alongside: Operation[] = []): Promise<void> {
    const value = { ...this.value, ...change };
    [this.#revision] = await this.commit([putJson(KEY, value), ...alongside]);
    this.value = value;
  }
}
