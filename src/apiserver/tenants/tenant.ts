/** What cluster management needs of a deployment and its tenants. `src/deployment` implements it. */

import type { SideGroups } from '../../keyspace/admin/side-groups.ts';
import type { RunFence } from '../../keyspace/layers/fence.ts';
import type { ShardSpec } from '../../keyspace/shared/shards.ts';
import type { KeyspaceView } from '../../keyspace/shared/view.ts';
import type { Bindings } from '../../protocol/bindings.ts';
import type { Placement } from '../../protocol/groups/placement.ts';
import type { Batch, Keyspace, Revision } from '../../protocol/storage/keyspace.ts';
import type { Steps } from '../../util/steps.ts';
import type { Config } from '../config/index.ts';
import type { StoredSettings } from './settings.ts';
import type { TenantSource } from './settings-source.ts';
import type { TenantRef } from './tenant-ref.ts';

export type { TenantRef };

/** With `isFirst`, none are stored, and `current` has generated keys. */
export type SettingsChange = (current: StoredSettings, isFirst?: boolean) => StoredSettings | Promise<StoredSettings>;

export interface UpdateOptions {
  /** Validates and checks the change, and stores nothing. */
  dryRun?: boolean;
  /** With `dryRun`: a change of version that passes keeps its fence up, for the run for this generation of the Cluster. */
  fenceFor?: number | undefined;
  /** Receives what the check of a version change reports without refusing it. */
  warnings?: string[];
  /** Only a rebuild changes the version of a cluster that is `restoring`. Its beginning clears all objects, so it needs no check. */
  rebuild?: 'begin' | 'finish';
}

/** Gets generated keys, and a function that validates settings. */
export type FirstBatch = (
  generated: StoredSettings,
  configOf: (stored: StoredSettings) => Promise<Config>,
) => Promise<{ stored: StoredSettings; alongside: Batch['operations'] }>;

/** Privileged access to one tenant, in any state. */
export interface Tenant {
  readonly ref: TenantRef;
  readonly source: TenantSource;
  /** Encrypts and decrypts values with the current keys. */
  view(): KeyspaceView;
  /** The records of {@link view}. */
  keyspace(): Keyspace;
  /** Read with a quorum. */
  config(): Promise<Config>;
  /** Read with a quorum, or `passive`: without waking the replicas. Undefined if none are stored. */
  settings(freshness?: 'passive'): Promise<StoredSettings | undefined>;
  /**
   * Validates and stores changed settings in one batch with `alongside`, retrying on conflict. The first call creates the
   * keys, and the shard unless its creation is on record. The change holds for the next request in every isolate.
   * A change of the Kubernetes version is checked first, and refused with 422.
   */
  updateSettings(
    change: SettingsChange,
    alongside?: Batch['operations'],
    options?: UpdateOptions,
  ): Promise<StoredSettings>;
  /** The same, with a step for each page of objects that a change of version reads. */
  updateSettingsInSteps(change: SettingsChange): Steps<StoredSettings>;
  /**
   * For a tenant that the directory has just been found to lack: founds its shard and writes its first batch. Returns the
   * revision of the last write, or undefined if it has settings already or a replica is unreachable.
   */
  create(batchOf: FirstBatch): Promise<Revision | undefined>;
  /** Waits until every replica that serves the policy has applied what is acknowledged. Returns how many did not confirm that. */
  awaitReplicas(): Promise<number>;
  /** A handle for one task, whose reads share a quorum round (`SharedRound`). */
  sharingRound(): Tenant;
  /** A handle whose storage calls pass through `layer`, and then through any earlier one. */
  withLayer(layer: (records: Keyspace) => Keyspace): Tenant;
  /** A handle whose writes are conditional on `fence`, instead of any earlier one. */
  withFence(fence: RunFence): Tenant;
  /** A handle that places keys by this map, whatever the settings say. */
  withShards(shards: readonly ShardSpec[]): Tenant;
  /** Calls the tenant's Kubernetes API as the server itself. */
  api(request: Request): Promise<Response>;
}

export interface Deployment {
  readonly env: Bindings;
  readonly system: Tenant;
  /** The placement of `system`, and the default for new clusters. */
  readonly placement: Placement;
  readonly sideGroups: SideGroups;
  now(): Date;
  /** The runtime's `waitUntil`. */
  keep(work: Promise<unknown>): void;
  /** Does no I/O. */
  open(ref: TenantRef): Tenant;
  /**
   * Reads the directory with a quorum, or `asLastRead` at least as fresh as this isolate's last read of `system`. Also
   * finds `default` and `system`.
   */
  find(name: string, freshness?: 'asLastRead'): Promise<Tenant | undefined>;
  /** Writes a directory entry, which also records the cluster's creation. Idempotent. False if a condition fails. */
  publish(ref: TenantRef, conditions?: Batch['conditions']): Promise<boolean>;
  /** Removes a directory entry, unless the name now belongs to another uid. */
  unpublish(ref: TenantRef): Promise<void>;
  /** Erases the storage of all of a tenant's Durable Objects. Idempotent; throws until all but the `lost` replicas are done. */
  purge(ref: TenantRef, lost?: readonly number[]): Promise<void>;
  /** Founds the shards whose first replicas are all empty, even if they existed. Only for an operator's explicit request. */
  foundAgain(ref: TenantRef): Promise<void>;
  /** Where clients reach a cluster. */
  urlOf(name: string): Promise<string>;
  /** Durably queues a run of the controller for a cluster. */
  requestReconcile(name: string): Promise<void>;
}
