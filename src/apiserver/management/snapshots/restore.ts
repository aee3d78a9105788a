/** The controller's part of a restore: it replaces the objects with a verified upload, or removes an abandoned one. */

import { gunzipSync } from 'node:zlib';
import { visitPage } from '../../../keyspace/single-page.ts';
import { releaseOf } from '../../../machinery/api/releases.ts';
import { applyConflict } from '../../../machinery/status/status.ts';
import { beginEpoch } from '../../../protocol/epoch.ts';
import {
  compactEveryShard,
  type Operation,
  STAGING_PREFIX,
  type StoredRecord,
  UnavailableError,
} from '../../../protocol/keyspace.ts';
import { REVISIONS_PER_MS } from '../../../protocol/recovery.ts';
import { isolateMemory } from '../../../util/memory-budget.ts';
import type { Config } from '../../config/index.ts';
import { type StoredSettings, withState } from '../../tenants/settings.ts';
import { restoreRejection } from '../lifecycle/restore-protection.ts';
import type { ManagedCluster, ReconcileStep } from '../operations.ts';
import { withProtections } from '../settings/resolve.ts';
import { settingsStatus } from '../settings/status.ts';
import { changeInto } from '../versions/change.ts';
import { adaptedEntries } from '../versions/copies.ts';
import { type Entry, entryOf } from './entries.ts';
import { linesOf, snapshotProtections } from './format.ts';
import { type Job, runJob } from './jobs.ts';
import { restoreMarker } from './marker.ts';
import { withoutRealNodes } from './real-nodes.ts';
import { isCommitted, partKey, RESTORE_KEY, RestoreRecord, VERSION_CHANGED } from './restore-record.ts';
import { clearObjects, deletesOf, PART_MEMORY, putJson, writeEntries } from './writer.ts';

export const finishRestore: ReconcileStep = async (managed) => {
  if (managed.isNew) return {};
  const system = managed.deployment.system.keyspace();
  const key = restoreMarker(managed.tenant.ref);
  const [marker] = (await system.get([key], { type: 'linearizable' })).records;
  if (marker === undefined) return {};
  return runJob(managed, 'restoring a snapshot', async function* (metered): Job {
    const result = yield* settle(metered);
    if (result.dueAt !== undefined) return result;
    const removed = await system.propose({
      conditions: [{ type: 'revision', key, revision: marker.modRevision }],
      operations: [{ type: 'delete', key }],
    });
    return removed.ok ? result : { ...result, dueAt: managed.deployment.now().getTime() };
  });
};

async function* settle(managed: ManagedCluster): Job {
  const { tenant, deployment } = managed;
  const record = await RestoreRecord.read(tenant);
  if (record === undefined) return {};
  const { phase, expiresAt } = record.value;
  if ((phase === 'Uploading' || phase === 'Verified') && expiresAt <= deployment.now().getTime())
    await record.update({ phase: 'Aborted', message: 'the upload timed out' });
  if (record.value.phase === 'Uploading') return { dueAt: expiresAt };
  const config = await tenant.config();
  if (record.value.phase === 'Verified') await decide(managed, record, config);
  if (isCommitted(record.value)) return yield* rollForward(managed, record, config);
  yield* removeStaged(managed, record);
  return {};
}

/** The last point at which a restore can fail: every replica must be able to advance its revision. */
async function decide(managed: ManagedCluster, record: RestoreRecord, config: Config): Promise<void> {
  const rejection = await restoreRejection(managed, record.value);
  if (rejection !== undefined) return record.update({ phase: 'Aborted', message: rejection });
  if (releaseOf(record.value) !== config.kubernetesVersion)
    return record.update({ phase: 'Aborted', message: VERSION_CHANGED });
  try {
    await record.commit([compactEveryShard()]);
  } catch (error) {
    if (!(error instanceof UnavailableError)) throw error;
    return record.update({ phase: 'Aborted', message: 'a replica is unreachable or runs an older version' });
  }
  await record.update({ phase: 'Clearing' });
}

/** Every batch advances the revision. That hides the states in between, frees their space and lifts the storage quota. */
async function* rollForward(managed: ManagedCluster, record: RestoreRecord, config: Config): Job {
  const { tenant, deployment, cluster } = managed;
  const protections = snapshotProtections(record.value.read.header!);
  const advance = (): Operation[] => {
    const advanceTo = Math.max(deployment.now().getTime() * REVISIONS_PER_MS, record.value.read.header!.revision + 1);
    return [compactEveryShard(advanceTo)];
  };
  const commit = (operations: Operation[]) => record.commit([...operations, ...advance()]);
  // Only once: the spec may change while the objects are written.
  const protectedForSnapshot = (current: StoredSettings): StoredSettings =>
    protections.every((each) => current.protections?.includes(each))
      ? current
      : withProtections(current, protections, cluster);
  // The last step changes the settings and the record together, so a run that another has overtaken changes neither.
  const enter = (state: 'restoring' | undefined, alongside: Operation[]): Promise<StoredSettings> =>
    tenant.updateSettings(
      (current) => record.confirm().then(() => withState(protectedForSnapshot(current), state)),
      [beginEpoch(Date.now()), ...alongside],
    );
  if (record.value.phase === 'Clearing') {
    await enter('restoring', advance());
    yield* clearObjects(tenant.keyspace(), commit);
    await record.update({ phase: 'Writing' });
  }
  // The version cannot change from here on.
  const change = changeInto(await tenant.config(), record.value.read.header!.settings.kubernetesVersion);
  for (let part = record.value.partsWritten; part < record.value.parts; part++) {
    const memory = await isolateMemory.reserve(PART_MEMORY);
    const staged = adaptedEntries(stagedEntries(managed, part), change);
    const entries = record.value.replacesNodes
      ? withoutRealNodes(staged, config.simulatedNodes, record.value.census)
      : staged;
    await writeEntries(entries, config, commit).finally(memory.release);
    await record.update({ partsWritten: part + 1 }, [{ type: 'delete', key: partKey(part) }]);
    yield;
  }
  yield* removeStaged(managed, record);
  // Another shard learns of the end only after `main`, so an earlier run's late writes are fenced there first.
  if (config.tenant.shards.length > 0) await enter('restoring', advance());
  const stored = await enter(undefined, [putJson(RESTORE_KEY, { ...record.value, phase: 'Done' })]);
  return protections.length > 0 ? { status: settingsStatus(tenant, stored) } : {};
}

async function* stagedEntries({ tenant }: ManagedCluster, part: number): AsyncGenerator<Entry> {
  const [staged] = (await tenant.keyspace().get([partKey(part)], { type: 'linearizable' })).records;
  // A late write of an earlier run has finished this part.
  if (staged === undefined) throw applyConflict('another request has changed the restore of this cluster', []);
  for await (const line of linesOf([gunzipSync(staged.value)])) yield entryOf(line);
}

async function* removeStaged({ tenant }: ManagedCluster, record: RestoreRecord): AsyncGenerator<void, void> {
  const remove = (records: StoredRecord[]) => records.length > 0 && record.commit(deletesOf(records));
  while ((await visitPage(tenant.keyspace(), { prefix: STAGING_PREFIX }, remove)) !== undefined) yield;
}
