/** The controller's part of a restore: it replaces the objects with a verified upload, or removes an abandoned one. */

import { gunzipSync } from 'node:zlib';
import { isSettled } from '../../apiserver/tenants/conditions.ts';
import { type StoredSettings, withState } from '../../apiserver/tenants/settings.ts';
import { visitPage } from '../../keyspace/shared/single-page.ts';
import { releaseOf } from '../../machinery/api/releases.ts';
import { REVISIONS_PER_MS } from '../../protocol/groups/recovery.ts';
import { beginEpoch } from '../../protocol/storage/epoch.ts';
import { putJson } from '../../protocol/storage/json-record.ts';
import {
  compactEveryShard,
  type Operation,
  STAGING_PREFIX,
  type StoredRecord,
  UnavailableError,
} from '../../protocol/storage/keyspace.ts';
import { SupersededError } from '../../protocol/storage/operation-record.ts';
import { isolateMemory } from '../../util/memory-budget.ts';
import { restoreRejection } from '../lifecycle/guards/restore-protection.ts';
import { operationInProgress, RESTORE_KEY } from '../operation-state.ts';
import type { ClusterRun, ManagedCluster, ReconcileStep, StepResult } from '../operations.ts';
import { withProtections } from '../settings/resolve.ts';
import { settingsStatus } from '../settings/status.ts';
import { givenUpAmong } from '../shards/availability.ts';
import { dropGivenUpShards, without } from '../shards/shard-map.ts';
import { changeInto } from '../versions/change.ts';
import { adaptedEntries } from '../versions/copies.ts';
import { forContainerNodes, withoutSurplusNodes } from './container-nodes.ts';
import { type Entry, entryOf } from './entries.ts';
import { linesOf, snapshotProtections } from './format.ts';
import { beginOperation, type Job, runOperationJob } from './jobs.ts';
import { restoreMarker } from './marker.ts';
import { withoutRealNodes } from './real-nodes.ts';
import {
  addNotice,
  isCommitted,
  partKey,
  type Restore,
  RestoreRecord,
  type RestoreStatus,
  VERSION_CHANGED,
} from './restore-record.ts';
import { eventsFit, fitsQuota, isEvent } from './storage-limit.ts';
import { clearObjects, commitTo, deletesOf, PART_MEMORY, writeEntries } from './writer.ts';

const TIMED_OUT: Partial<Record<RestoreStatus['phase'], string>> = {
  Uploading: 'the upload timed out',
  Verified: 'the upload timed out while the cluster was suspended, unavailable or in another operation',
};

export const finishRestore: ReconcileStep = async (managed) => {
  if (managed.isNew) return {};
  const system = managed.deployment.system.keyspace();
  const key = restoreMarker(managed.tenant.ref);
  const [marker] = (await system.get([key], { type: 'linearizable' })).records;
  // The marker can be lost with the storage of `system`, and the restore would then hold up the other operations.
  const isLeft = async (): Promise<boolean> => (await operationInProgress(managed.tenant)) === 'restore';
  if (marker === undefined && (isSettled(managed.cluster) || !(await isLeft()))) return {};
  const result = await settle(managed);
  if (marker === undefined || result.pending !== undefined || result.dueAt !== undefined) return result;
  const removed = await system.propose({
    conditions: [{ type: 'revision', key, revision: marker.modRevision }],
    operations: [{ type: 'delete', key }],
  });
  return removed.ok ? result : { ...result, dueAt: managed.deployment.now().getTime() };
};

async function settle(managed: ClusterRun): Promise<StepResult> {
  const { tenant, deployment } = managed;
  const record = await RestoreRecord.read(tenant);
  if (record === undefined) return {};
  const { phase, expiresAt } = record.value;
  if (Object.hasOwn(TIMED_OUT, phase) && expiresAt <= deployment.now().getTime())
    await record.update({ phase: 'Aborted', message: TIMED_OUT[phase] });
  if (record.value.phase === 'Uploading') return { dueAt: expiresAt };
  const isDue = record.value.phase === 'Verified' || isCommitted(record.value);
  const blocked = isDue ? await beginOperation(managed, 'restore') : undefined;
  if (blocked !== undefined) return { ...blocked, dueAt: isCommitted(record.value) ? Infinity : expiresAt };
  return runOperationJob(managed, 'restoring a snapshot', (job) => restore(job, isDue));
}

/** `hasBegun`: whether the run has begun the operation, which it has not for an upload that completes meanwhile. */
async function* restore(managed: ManagedCluster, hasBegun: boolean): Job {
  const record = (await RestoreRecord.read(managed.tenant))!;
  if (hasBegun && record.value.phase === 'Verified') await decide(managed, record);
  if (hasBegun && isCommitted(record.value)) return yield* rollForward(managed, record);
  if (!['Done', 'Aborted'].includes(record.value.phase)) return { dueAt: managed.deployment.now().getTime() };
  yield* removeStaged(managed, record);
  return {};
}

/**
 * The last point at which a restore can fail. The cluster may have changed since the upload began, and every replica must be
 * able to advance its revision.
 */
async function decide(managed: ManagedCluster, record: RestoreRecord): Promise<void> {
  const { tenant } = managed;
  const config = await tenant.config();
  const abort = (message: string): Promise<void> => record.update({ phase: 'Aborted', message });
  const rejection = await restoreRejection(managed, record.value);
  if (rejection !== undefined) return abort(rejection);
  if (releaseOf(record.value) !== config.kubernetesVersion) return abort(VERSION_CHANGED);
  const lost = await givenUpAmong(managed, config.tenant.shards);
  const shards = without(config.tenant.shards, lost);
  const limits = { ...config, tenant: { shards } };
  if (!fitsQuota(record.value, limits))
    return abort(`the snapshot does not fit the cluster's storage limit of ${config.storageQuotaBytes} bytes`);
  try {
    await commitTo(tenant.withShards(shards))([compactEveryShard()]);
  } catch (error) {
    if (!(error instanceof UnavailableError)) throw error;
    return abort('a replica is unreachable or runs an older version');
  }
  const dropsEvents = record.value.dropsEvents || !eventsFit(record.value, limits);
  const committed: Restore = { ...record.value, phase: 'Clearing', dropsEvents };
  if (lost.length > 0) committed.lostShards = lost.map(({ name }) => name);
  if (dropsEvents) addNotice(committed, "the snapshot's events do not fit the storage limit, and are left out");
  await record.update(committed);
}

/** Every batch advances the revision. That hides the states in between, frees their space and lifts the storage quota. */
async function* rollForward(managed: ManagedCluster, record: RestoreRecord): Job {
  const { tenant, deployment, cluster } = managed;
  const protections = snapshotProtections(record.value.read.header!);
  const advance = (): Operation[] => {
    const advanceTo = Math.max(deployment.now().getTime() * REVISIONS_PER_MS, record.value.read.header!.revision + 1);
    return [compactEveryShard(advanceTo)];
  };
  const commit = (operations: Operation[]) => commitTo(tenant)([...operations, ...advance()]);
  // Only once: the spec may change while the objects are written.
  const protectedForSnapshot = (current: StoredSettings): StoredSettings =>
    protections.every((each) => current.protections?.includes(each))
      ? current
      : withProtections(current, protections, cluster);
  const enter = (state: 'restoring' | undefined, alongside: Operation[]): Promise<StoredSettings> =>
    tenant.updateSettings(
      (current) => withState(protectedForSnapshot(current), state),
      [beginEpoch(Date.now()), ...alongside],
    );

  await dropGivenUpShards(managed, (current) => withState(current, 'restoring'), advance());
  // Also fences the earlier runs in every shard.
  await enter('restoring', advance());
  if (record.value.phase === 'Clearing') {
    yield* clearObjects(tenant.view(), commit);
    await record.update({ phase: 'Writing' });
  }
  // The version and the keys cannot change from here on.
  const config = await tenant.config();
  const admit = (entry: Entry): boolean => !(record.value.dropsEvents && isEvent(entry));
  const change = changeInto(config, record.value.read.header!.settings.kubernetesVersion);
  for (let part = record.value.partsWritten; part < record.value.parts; part++) {
    const memory = await isolateMemory.reserve(PART_MEMORY);
    const staged = adaptedEntries(stagedEntries(managed, part), change);
    const entries = record.value.replacesNodes
      ? withoutRealNodes(staged, config.simulatedNodes, record.value.census)
      : record.value.isClone && config.containerNodes
        ? forContainerNodes(staged, config.containerNodes)
        : withoutSurplusNodes(staged, config.containerNodes);
    await writeEntries(entries, config, commit, admit).finally(memory.release);
    await record.update({ partsWritten: part + 1 }, [{ type: 'delete', key: partKey(part) }]);
    yield;
  }
  yield* removeStaged(managed, record);
  const stored = await enter(undefined, [putJson(RESTORE_KEY, { ...record.value, phase: 'Done' })]);
  const { shards = [] } = cluster.status ?? {};
  // The next run replaces a shard that was given up.
  if (shards.length > config.tenant.shards.length)
    return { status: settingsStatus(tenant, stored), pending: 'replacing a lost shard' };
  return protections.length > 0 ? { status: settingsStatus(tenant, stored) } : {};
}

async function* stagedEntries({ tenant }: ManagedCluster, part: number): AsyncGenerator<Entry> {
  const [staged] = (await tenant.keyspace().get([partKey(part)], { type: 'linearizable' })).records;
  if (staged === undefined) throw new SupersededError();
  for await (const line of linesOf([gunzipSync(staged.value)])) yield entryOf(line);
}

/** The record's condition keeps it from removing the parts of a new upload. */
async function* removeStaged({ tenant }: ManagedCluster, record: RestoreRecord): AsyncGenerator<void, void> {
  const remove = (records: StoredRecord[]) => records.length > 0 && record.commit(deletesOf(records));
  while ((await visitPage(tenant.keyspace(), { prefix: STAGING_PREFIX }, remove)) !== undefined) yield;
}
