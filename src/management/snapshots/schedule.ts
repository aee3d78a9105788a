/** The controller step for `spec.snapshots`. */

import { durationMilliseconds } from '../../apiserver/config/authz/configuration.ts';
import type { Limits } from '../../apiserver/config/restrictions.ts';
import { type ClusterCondition, firstUidOf } from '../../apiserver/tenants/cluster-resource.ts';
import { conditionOf } from '../../apiserver/tenants/conditions.ts';
import { DAY_MS, demandOf, formatBytes, limitsOf } from '../../apiserver/tenants/limits.ts';
import { shardsOf } from '../../apiserver/tenants/settings-source.ts';
import { prefixesOf } from '../../keyspace/shared/shards.ts';
import { traitsOfName } from '../../protocol/cluster-traits.ts';
import { REGISTRY_PREFIX } from '../../protocol/storage/keyspace.ts';
import { isFromFuture } from '../../util/elapsed.ts';
import { scheduleRefusal } from '../jurisdiction.ts';
import { requireLatestSpec } from '../lifecycle/runs/supersession.ts';
import type { ManagedCluster, StepResult } from '../operations.ts';
import { ifGivenUp } from '../shards/availability.ts';
import { type ScheduledSnapshot, SnapshotBucket, snapshotName } from './bucket.ts';
import { encrypted } from './envelope.ts';
import { runJob } from './jobs.ts';
import { ObjectReader, revisionAt, snapshotChunks } from './reader.ts';
import { faultIn } from './verify.ts';

const DEFAULT_RETAIN = 7;

const CONDITION = 'SnapshotsLimited';
const VERIFIED = 'SnapshotVerified';
const PRUNING = 'checking a snapshot before older ones are removed';

type Plan = { retain: number; limits: Limits; isExplicit: boolean; countedSince?: string };

export const scheduledSnapshots = async (managed: ManagedCluster): Promise<StepResult> => {
  const { metadata, spec, status } = managed.cluster;
  if (spec.snapshots === undefined) return reported(managed, {}, undefined);
  const outside = scheduleRefusal(managed.deployment, spec);
  if (outside !== undefined)
    return reported(managed, {}, [
      'OutsideJurisdiction',
      `no snapshot is saved, because ${outside}. Earlier files stay in the bucket`,
    ]);
  const { interval, retain = DEFAULT_RETAIN } = spec.snapshots;
  const bucket = new SnapshotBucket(managed);
  const limits = limitsOf(spec, !traitsOfName(metadata.name).limitedByDefault);
  const now = managed.deployment.now().getTime();
  const last = status?.lastSnapshot;
  const plan = { retain, limits, isExplicit: spec.limits?.snapshotStorage !== undefined };
  const askedMs = durationMilliseconds(interval)!;
  const intervalMs = Math.max(askedMs, DAY_MS / limits.snapshotsPerDay);
  const slowed: Limitation | undefined =
    demandOf(spec).snapshotsPerDay > limits.snapshotsPerDay
      ? ['FrequencyLimit', `at most ${limits.snapshotsPerDay} snapshots are saved a day (spec.limits.snapshotsPerDay)`]
      : undefined;
  const earlier = status?.conditions?.find(({ type, reason }) => type === CONDITION && reason === 'StorageLimit');
  /** Outside the job, which may have begun under another spec. */
  const pruned = async ({ verdict, ...result }: Checked, current: Plan): Promise<StepResult> => {
    if (verdict?.passed === undefined) return reported(managed, result, slowed, verdict);
    const { passed } = verdict;
    const { obsolete, limitation } = await planPruning(bucket, current);
    const removed = obsolete.filter(({ name }) => name < passed);
    // A later spec may retain more.
    if (removed.length > 0) await requireLatestSpec(managed);
    await bucket.remove(removed);
    return reported(managed, result, limitation ?? slowed, verdict);
  };
  const unsaved = async (dueAt: number): Promise<StepResult> => {
    // An explicit limit may have been lowered, and an unchanged cluster would never save again.
    const isUnfinished = conditionOf(managed.cluster, 'Reconciled')?.status === 'False';
    const changed = plan.isExplicit && (status?.observedGeneration !== metadata.generation || isUnfinished);
    const full: Limitation | undefined = earlier && ['StorageLimit', earlier.message];
    if (!changed) return reported(managed, { dueAt }, full ?? slowed);
    const lowered = { ...plan, retain: Infinity };
    const { obsolete, newest, limitation } = await planPruning(bucket, lowered);
    if (obsolete.length === 0) return reported(managed, { dueAt }, limitation ?? slowed);
    const result = await runJob(managed, PRUNING, (_, meter) => check(new SnapshotBucket(managed, meter), newest!));
    return result.pending === undefined ? pruned({ ...result, dueAt }, lowered) : result;
  };
  if (intervalMs === Infinity) return unsaved(Infinity);
  const dueAt =
    last === undefined || isFromFuture(Date.parse(last.time), now) ? now : Date.parse(last.time) + intervalMs;
  if (now < dueAt) return unsaved(dueAt);
  const revision = await passiveRevision(managed);
  if (revision === last?.revision && !hasFailed(managed))
    return unsaved(now + intervalMs - ((now - dueAt) % intervalMs));
  const result = await runJob(managed, 'saving a snapshot', (metered, meter) =>
    saveAndCheck(metered, new SnapshotBucket(managed, meter), revision, limits),
  );
  if (result.pending !== undefined) return result;
  const countedSince = status?.snapshotsCountedSince ?? result.status?.lastSnapshot?.time;
  const saved = {
    ...result,
    status: { ...result.status, snapshotsCountedSince: countedSince },
    dueAt: now + intervalMs,
  };
  return pruned(saved, { ...plan, countedSince });
};

type Limitation = [reason: 'StorageLimit' | 'FrequencyLimit' | 'OutsideJurisdiction', message: string];

/** The file that has passed the checks of a restore, or why none has. */
type Verdict = { passed: string; fault?: undefined } | { passed?: undefined; fault: string };

type Checked = StepResult & { verdict?: Verdict };

const hasFailed = ({ cluster }: ManagedCluster): boolean => conditionOf(cluster, VERIFIED)?.status === 'False';

/** A condition appears only once a limit has had an effect, or a file has failed. */
function reported(
  { cluster }: ManagedCluster,
  result: StepResult,
  limitation: Limitation | undefined,
  verdict?: Verdict,
): StepResult {
  const conditions: Omit<ClusterCondition, 'lastTransitionTime'>[] = [];
  if (limitation !== undefined || conditionOf(cluster, CONDITION) !== undefined) {
    const [reason, message] = limitation ?? ['WithinLimits', ''];
    conditions.push({ type: CONDITION, status: limitation ? 'True' : 'False', reason, message });
  }
  if (verdict?.fault !== undefined) {
    const message = `${verdict.fault}; no older file is removed until a newer one can be restored`;
    conditions.push({ type: VERIFIED, status: 'False', reason: 'NotRestorable', message });
  } else if (verdict !== undefined && conditionOf(cluster, VERIFIED) !== undefined)
    conditions.push({ type: VERIFIED, status: 'True', reason: 'Restorable', message: '' });
  if (conditions.length === 0) return result;
  return { ...result, status: { ...result.status, conditions: conditions as ClusterCondition[] } };
}

const sizeOf = (files: ScheduledSnapshot[]): number => files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);

/** The oldest files beyond `retain` or the limit, but never the newest. */
async function planPruning(
  bucket: SnapshotBucket,
  plan: Plan,
): Promise<{ obsolete: ScheduledSnapshot[]; newest: string | undefined; limitation: Limitation | undefined }> {
  const { retain, limits, isExplicit, countedSince } = plan;
  const all = await bucket.list();
  // Files of an earlier release leave only by `retain`, or by a limit that someone has set.
  const first = isExplicit || countedSince === undefined ? '' : snapshotName(new Date(countedSince), 0);
  const counted = all.slice(-retain).filter(({ name }) => name >= first);
  let bytes = sizeOf(counted);
  const isFull = bytes > limits.snapshotStorage;
  let excess = 0;
  while (bytes > limits.snapshotStorage && excess < counted.length - 1) bytes -= counted[excess++]!.sizeBytes;
  const obsolete = [...all.slice(0, -retain), ...counted.slice(0, excess)];
  const limit = formatBytes(limits.snapshotStorage);
  const message = `only the newest ${counted.length - excess} are kept, because of the limit of ${limit} (spec.limits.snapshotStorage)`;
  return { obsolete, newest: all.at(-1)?.name, limitation: isFull ? ['StorageLimit', message] : undefined };
}

/** Rises with every write, and is read without waking the Raft group. */
async function passiveRevision(managed: ManagedCluster): Promise<number> {
  const { tenant } = managed;
  const shards = shardsOf(tenant.source, await tenant.settings('passive'));
  const keyspace = tenant.view().passive.records;
  const revisions = await Promise.all([
    revisionAt(keyspace, REGISTRY_PREFIX),
    ...shards.map((spec) => revisionAt(keyspace, prefixesOf(spec)[0]!).catch(ifGivenUp(managed, spec))),
  ]);
  return revisions.reduce((sum: number, revision) => sum + (revision ?? 0), 0);
}

/** Nothing is pruned while files fail, so another that would fail is not stored as a copy, or beyond the limit. */
async function* knownFault(
  { deployment, tenant }: ManagedCluster,
  bucket: SnapshotBucket,
  revision: number,
  limits: Limits,
): AsyncGenerator<void, string | undefined> {
  const all = await bucket.list();
  if (sizeOf(all) <= limits.snapshotStorage && all.at(-1)?.revision !== revision) return undefined;
  return yield* faultIn(snapshotChunks(await ObjectReader.open(tenant, deployment), deployment.now()));
}

/** Of the file as the bucket returns it. */
async function* check(bucket: SnapshotBucket, name: string): AsyncGenerator<void, Checked> {
  const fault = yield* faultIn(await bucket.open(name));
  return {
    verdict: fault === undefined ? { passed: name } : { fault: `snapshot ${name} cannot be restored: ${fault}` },
  };
}

async function* saveAndCheck(
  managed: ManagedCluster,
  bucket: SnapshotBucket,
  revision: number,
  limits: Limits,
): AsyncGenerator<void, Checked> {
  const { deployment, tenant } = managed;
  if ((await tenant.settings())?.state === 'restoring') return { pending: 'a snapshot is due after the restore' };
  const failed = hasFailed(managed);
  const fault = failed ? yield* knownFault(managed, bucket, revision, limits) : undefined;
  if (fault !== undefined) return { verdict: { fault: `no snapshot was saved: ${fault}` } };
  const now = deployment.now();
  // After a crash before the status was written, a second copy would push an older snapshot out.
  const saved = failed ? undefined : (await bucket.list()).find((each) => each.revision === revision);
  const name = saved?.name ?? snapshotName(now, revision);
  if (saved === undefined) {
    const chunks = snapshotChunks(
      await ObjectReader.open(tenant, deployment),
      now,
      undefined,
      firstUidOf(managed.cluster),
    );
    yield* bucket.write(name, encrypted(chunks, 'root-key', deployment.env.GUNWALE_ROOT_KEY!));
  }
  return { ...(yield* check(bucket, name)), status: { lastSnapshot: { name, time: now.toISOString(), revision } } };
}
