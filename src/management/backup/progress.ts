/** How far a cluster's rebuild has come. */

import { CLUSTER_RESOURCE } from '../../apiserver/tenants/cluster-resource.ts';
import { underlyingState } from '../../apiserver/tenants/settings.ts';
import type { Tenant } from '../../apiserver/tenants/tenant.ts';
import type { Release } from '../../machinery/api/releases.ts';
import { conflict } from '../../machinery/status/status.ts';
import type { Placement } from '../../protocol/groups/placement.ts';
import { REVISIONS_PER_MS } from '../../protocol/groups/recovery.ts';
import { readJson } from '../../protocol/storage/json-record.ts';
import type { Operation } from '../../protocol/storage/keyspace.ts';
import { compactEveryShard } from '../../protocol/storage/keyspace.ts';
import { GuardedRecord } from '../guarded-record.ts';
import { REBUILD_KEY } from '../operation-state.ts';
import type { RebuildRequest, RebuildStatus } from './protocol.ts';

export interface Rebuild extends RebuildStatus, Omit<RebuildRequest, 'head' | 'kubernetesVersion' | 'successor'> {
  /** The version that the cluster had before a plain snapshot was written, to which it returns. */
  finalVersion?: Release | undefined;
  /** As saved. */
  suspended: boolean;
  placement: Placement | undefined;
}

export class Progress extends GuardedRecord<Rebuild> {
  protected readonly key: string = REBUILD_KEY;

  static async read(tenant: Tenant): Promise<Progress | undefined> {
    const stored = await readJson<Rebuild>(tenant.keyspace(), REBUILD_KEY);
    return stored && new Progress(tenant, stored.value, stored.revision);
  }

  /** A crash may come between a cluster's release and the record of it. */
  async hasServed(): Promise<boolean> {
    if (this.value.phase !== 'Writing') return this.value.phase === 'Done';
    const stored = await this.tenant.settings();
    return underlyingState(stored) !== 'restoring';
  }

  get status(): RebuildStatus {
    return { phase: this.value.phase, lines: this.value.lines };
  }

  /** As in a restore, this lifts the revision above any that was served, frees history and suspends the storage quota. */
  advance(now: Date, scope?: 'everyShard'): Operation[] {
    const advanceTo = Math.max(now.getTime() * REVISIONS_PER_MS, this.value.revision + 1);
    return [scope ? compactEveryShard(advanceTo) : { type: 'compact', key: REBUILD_KEY, advanceTo }];
  }

  protected changed(): Error {
    return conflict(CLUSTER_RESOURCE, this.tenant.ref.name, 'another command is rebuilding it');
  }
}
