/**
 * Writes a section into a cluster whose rebuild has begun, and lets it serve. Unlike a restore it stages nothing, because
 * there is nothing to lose, and it needs no controller, because `system` may be what is rebuilt.
 */

import type { Buffer } from 'node:buffer';
import { bootstrap } from '../../apiserver/bootstrap/index.ts';
import { unionOf } from '../../apiserver/config/protections.ts';
import {
  CLUSTER_RESOURCE,
  CLUSTERS_PREFIX,
  type ClusterObject,
  isBuiltIn,
  isReady,
} from '../../apiserver/tenants/cluster-resource.ts';
import { ifAbsent, type StoredSettings, withVersion } from '../../apiserver/tenants/settings.ts';
import type { Deployment, Tenant } from '../../apiserver/tenants/tenant.ts';
import { isSamePlacement } from '../../keyspace/admin/move.ts';
import { conflict, StatusError } from '../../machinery/status/status.ts';
import type { Placement } from '../../protocol/groups/placement.ts';
import { enqueue } from '../../protocol/services/controller-work.ts';
import { beginEpoch } from '../../protocol/storage/epoch.ts';
import { touch } from '../../protocol/storage/json-record.ts';
import { type Operation, StorageLostError } from '../../protocol/storage/keyspace.ts';
import { SupersededError } from '../../protocol/storage/operation-record.ts';
import { SUSPENDED_KEY } from '../../protocol/storage/suspension.ts';
import { isolateMemory } from '../../util/memory-budget.ts';
import { workForAllClusters } from '../lifecycle/install.ts';
import { readCluster } from '../lifecycle/objects.ts';
import { withSpec, withSpecExceptVersion } from '../lifecycle/runs/spec-settings.ts';
import { hasHadNodes, revokeOrphans } from '../nodes/revocation.ts';
import { repeatIfSuperseded, startOperation } from '../run.ts';
import { withProtections } from '../settings/resolve.ts';
import { type Entry, entryOf } from '../snapshots/entries.ts';
import { linesOf } from '../snapshots/format.ts';
import { commitTo, PART_MEMORY, writeEntries } from '../snapshots/writer.ts';
import { resetCluster, restoredCluster } from './cluster-objects.ts';
import { Progress } from './progress.ts';
import { isRecordLine, type RebuildStatus } from './protocol.ts';
import { DIRECTORY_PREFIX, putOf } from './records.ts';
import { awaitRestore, isRecreated } from './recreated.ts';

const RECORDS_PER_BATCH = 200;

async function progressIn(tenant: Tenant | undefined, name: string, id: string): Promise<Progress> {
  const progress = tenant && (await Progress.read(tenant));
  if (progress?.value.id === id && progress.value.phase !== 'Clearing') return progress;
  throw conflict(CLUSTER_RESOURCE, name, 'its rebuild has not begun, or another has replaced it');
}

/** Calls `act` behind a new fence, unless the cluster has been released. Returns the progress, without a fence. */
function continueRebuild(
  deployment: Deployment,
  name: string,
  id: string,
  act: (progress: Progress) => Promise<void>,
): Promise<Progress> {
  return repeatIfSuperseded(async () => {
    const found = await progressIn(await deployment.find(name), name, id);
    if (await found.hasServed()) return found;
    const progress = await progressIn((await startOperation(found.tenant, 'rebuild')).tenant, name, id);
    if (!(await progress.hasServed())) await act(progress);
    return progressIn(found.tenant, name, id);
  });
}

/** `part` has whole lines, of which the first is number `from`. One that is written already is ignored. */
export async function writePart(
  deployment: Deployment,
  name: string,
  { id, from }: { id: string; from: number },
  part: Uint8Array,
): Promise<RebuildStatus> {
  return (await continueRebuild(deployment, name, id, (progress) => write(deployment, progress, from, part))).status;
}

async function write(deployment: Deployment, progress: Progress, from: number, part: Uint8Array): Promise<void> {
  const [{ name }, written] = [progress.tenant.ref, progress.value.lines];
  if (from < written) return;
  if (from > written) throw conflict(CLUSTER_RESOURCE, name, `expected line ${written} of the backup`);
  const config = await progress.tenant.config();
  const advance = progress.advance(deployment.now(), 'everyShard');
  const memory = await isolateMemory.reserve(PART_MEMORY);
  try {
    const lines = await Array.fromAsync(linesOf([part]));
    await writeRecords(progress, lines.filter(isRecordLine));
    const entries = entriesOf(deployment, name, lines);
    await writeEntries(entries, config, (operations) => commitTo(progress.tenant)([...operations, ...advance]));
    await progress.update({ lines: from + lines.length });
  } finally {
    memory.release();
  }
}

/** A cluster that was rebuilt before `system` has a newer directory entry than the backup. */
async function writeRecords(progress: Progress, lines: Buffer[]): Promise<void> {
  for (let at = 0; at < lines.length; at += RECORDS_PER_BATCH) {
    const puts = lines.slice(at, at + RECORDS_PER_BATCH).map(putOf);
    const keys = puts.map(({ key }) => key).filter((key) => key.startsWith(DIRECTORY_PREFIX));
    const present =
      keys.length > 0 ? (await progress.tenant.keyspace().get(keys, { type: 'linearizable' })).records : [];
    const operations = puts.filter(({ key }) => !present.some((record) => record?.key === key));
    if (operations.length > 0) await commitTo(progress.tenant)(operations);
  }
}

async function* entriesOf(deployment: Deployment, name: string, lines: Buffer[]): AsyncGenerator<Entry, void> {
  for (const line of lines) {
    if (isRecordLine(line)) continue;
    const entry = entryOf(line);
    const isCluster = name === 'system' && entry.key.startsWith(CLUSTERS_PREFIX);
    const restored = isCluster ? await restoredCluster(deployment, entry) : entry;
    if (restored !== undefined) yield restored;
  }
}

/** `lines` is the number that the section has. */
export async function finishRebuild(
  deployment: Deployment,
  name: string,
  { id, lines }: { id: string; lines: number },
): Promise<RebuildStatus> {
  const progress = await continueRebuild(deployment, name, id, (fenced) => release(deployment, fenced, lines));
  const { tenant, value } = progress;
  if (value.phase === 'Done') return progress.status;
  const cluster = await readCluster(deployment.system.keyspace(), name).catch(unlessSystemIsDown);
  // So that the cluster is ready when the command returns.
  if (cluster !== undefined && isRecreated(cluster) && !isReady(cluster))
    await awaitRestore(deployment, cluster).catch((error: unknown) => {
      if (!(error instanceof SupersededError)) throw error;
    });
  if (cluster !== undefined)
    await resetCluster(
      deployment,
      name,
      (await tenant.config()).tenant.shards,
      newPlacement(deployment, cluster, progress),
    );
  // A backup has no timers, so the controller must see every cluster, including those that were not rebuilt.
  const work = name === 'system' ? [enqueue(await workForAllClusters(tenant.keyspace()))] : [];
  await progress.update({ phase: 'Done' }, work);
  return progress.status;
}

/** Applies the spec, and lets the cluster serve. */
async function release(deployment: Deployment, progress: Progress, lines: number): Promise<void> {
  const { tenant, value } = progress;
  const { name } = tenant.ref;
  if (lines !== value.lines) throw conflict(CLUSTER_RESOURCE, name, `${value.lines} of ${lines} lines are written`);
  const cluster = await readCluster(deployment.system.keyspace(), name).catch(unlessSystemIsDown);
  const specified = (stored: StoredSettings, keepsVersion: boolean): StoredSettings => {
    const next = keepsVersion ? stored : withVersion(stored, value.finalVersion);
    // A plain snapshot has no settings record, and the cluster's own may be lost.
    const protections = unionOf(value.protections, cluster?.status?.protections);
    if (cluster !== undefined)
      return withProtections((keepsVersion ? withSpecExceptVersion : withSpec)(next, cluster), protections, cluster);
    return withProtections(next, protections, { metadata: { name }, spec: { settings: next.settings } });
  };
  const finish = (keepsVersion: boolean): Promise<unknown> =>
    tenant.updateSettings((stored) => specified(stored, keepsVersion), [], { rebuild: 'finish' });
  // An object that the wanted version lacks can be deleted only once the cluster serves. The controller then names it.
  await finish(false).catch((error: unknown) =>
    error instanceof StatusError && error.status.code === 422 ? finish(true) : Promise.reject(error),
  );
  // Adds nothing unless a plain snapshot came without the marker.
  await bootstrap(await tenant.config(), tenant.ref.uid, tenant.keyspace(), deployment.now());
  // The backup may have the credentials of nodes whose host has been revoked since.
  if (cluster !== undefined && hasHadNodes(cluster)) await revokeOrphans({ deployment, cluster, tenant });
  const suspended = cluster === undefined ? value.suspended : cluster.spec.suspended === true;
  const marker: Operation = suspended ? touch(SUSPENDED_KEY) : { type: 'delete', key: SUSPENDED_KEY };
  const released = ({ state: _state, interrupted: _interrupted, ...stored }: StoredSettings): StoredSettings =>
    suspended ? { ...stored, state: 'suspended' } : stored;
  await tenant.updateSettings(released, [marker, beginEpoch(Date.now())]);
}

/** `default` can be restored while `system` is lost too. */
export const unlessSystemIsDown = (error: unknown): undefined =>
  error instanceof StorageLostError ? undefined : ifAbsent(error);

/** The built-in clusters are where the new deployment has put them, unless `default` was moved on purpose. */
function newPlacement(
  { placement }: Deployment,
  { metadata, spec }: ClusterObject,
  { value }: Progress,
): Placement | undefined {
  if (!isBuiltIn(metadata.name) || value.placement === undefined) return undefined;
  const wasMoved = !isSamePlacement({ ...value.placement, ...spec }, value.placement);
  return wasMoved && spec.jurisdiction === placement.jurisdiction ? undefined : placement;
}
