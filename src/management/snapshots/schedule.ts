/** The controller step for `spec.snapshots`. */
import { durationMilliseconds } from '../../config/authz/configuration.ts';
import type { Limits } from '../../config/restrictions.ts';
import { ShardedKeyspace } from '../../keyspace/sharded.ts';
import { SHARDABLE } from '../../keyspace/shards.ts';
import { passiveOf } from '../../keyspace/view.ts';
import { REGISTRY_PREFIX } from '../../protocol/keyspace.ts';
import { type ClusterCondition, isBuiltIn } from '../../tenants/cluster-resource.ts';
import { DAY_MS, demandOf, formatBytes, limitsOf } from '../../tenants/limits.ts';
import type { Tenant } from '../../tenants/tenant.ts';
import type { ManagedCluster, ReconcileStep, StepResult } from '../operations.ts';
import { SnapshotBucket, snapshotName } from './bucket.ts';
import { encrypted } from './envelope.ts';
import { type Job, runJob } from './jobs.ts';
import { ObjectReader, revisionAt, snapshotChunks } from './reader.ts';

const DEFAULT_RETAIN = 7;

const CONDITION = 'SnapshotsLimited';

type Plan = { retain: number; limits: Limits; isExplicit: boolean; countedSince?: string };

export const scheduledSnapshots: ReconcileStep = async (managed) => {
  const { metadata, spec, status } = managed.cluster;
  if (spec.snapshots === undefined) return reported(managed, {}, undefined);
  const { interval, retain = DEFAULT_RETAIN } = spec.snapshots;
  const bucket = new SnapshotBucket(managed);
  const limits = limitsOf(spec, isBuiltIn(metadata.name));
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
  const unsaved = async (dueAt: number): Promise<StepResult> => {
    // An explicit limit may have been lowered, and an unchanged cluster would never save again.
    const changed = plan.isExplicit && status?.observedGeneration !== metadata.generation;
    const full: Limitation | undefined = earlier && ['StorageLimit', earlier.message];
    return reported(
      managed,
      { dueAt },
      (changed ? await prune(bucket, { ...plan, retain: Infinity }) : full) ?? slowed,
    );
  };
  if (intervalMs === Infinity) return unsaved(Infinity);
  const dueAt = last === undefined ? now : Date.parse(last.time) + intervalMs;
  if (now < dueAt) return unsaved(dueAt);
  const revision = await passiveRevision(managed.tenant);
  if (revision === last?.revision) return unsaved(now + intervalMs - ((now - dueAt) % intervalMs));
  const result = await runJob(managed, 'saving a snapshot', () => save(managed, bucket, revision));
  if (result.pending !== undefined) return result;
  const countedSince = status?.snapshotsCountedSince ?? result.status!.lastSnapshot!.time;
  const saved = { status: { ...result.status, snapshotsCountedSince: countedSince }, dueAt: now + intervalMs };
  return reported(managed, saved, (await prune(bucket, { ...plan, countedSince })) ?? slowed);
};

type Limitation = [reason: 'StorageLimit' | 'FrequencyLimit', message: string];

/** The condition appears only once a limit has had an effect. */
function reported({ cluster }: ManagedCluster, result: StepResult, limitation: Limitation | undefined): StepResult {
  if (limitation === undefined && !cluster.status?.conditions?.some(({ type }) => type === CONDITION)) return result;
  const [reason, message] = limitation ?? ['WithinLimits', ''];
  const condition = { type: CONDITION, status: limitation ? 'True' : 'False', reason, message } as ClusterCondition;
  return { ...result, status: { ...result.status, conditions: [condition] } };
}

/** Removes the oldest files beyond `retain` or the limit, but never the newest. */
async function prune(bucket: SnapshotBucket, plan: Plan): Promise<Limitation | undefined> {
  const { retain, limits, isExplicit, countedSince } = plan;
  const all = await bucket.list();
  // Files of an earlier release leave only by `retain`, or by a limit that someone has set.
  const first = isExplicit || countedSince === undefined ? '' : snapshotName(new Date(countedSince), 0);
  const counted = all.slice(-retain).filter(({ name }) => name >= first);
  let bytes = counted.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  const isFull = bytes > limits.snapshotStorage;
  let excess = 0;
  while (bytes > limits.snapshotStorage && excess < counted.length - 1) bytes -= counted[excess++]!.sizeBytes;
  await bucket.remove([...all.slice(0, -retain), ...counted.slice(0, excess)]);
  if (!isFull) return undefined;
  const limit = formatBytes(limits.snapshotStorage);
  return [
    'StorageLimit',
    `only the newest ${counted.length - excess} are kept, because of the limit of ${limit} (spec.limits.snapshotStorage)`,
  ];
}

/** Rises with every write, and is read without waking the Raft group. Only `default` can have several shards. */
async function passiveRevision(tenant: Tenant): Promise<number> {
  const keyspace = tenant.keyspace();
  const keys = [REGISTRY_PREFIX, ...(keyspace instanceof ShardedKeyspace ? Object.values(SHARDABLE) : [])];
  const revisions = await Promise.all(keys.map((key) => revisionAt(passiveOf(keyspace), key)));
  return revisions.reduce((sum, revision) => sum + revision);
}

async function* save({ deployment, tenant }: ManagedCluster, bucket: SnapshotBucket, revision: number): Job {
  if ((await tenant.settings())?.state === 'restoring') return { pending: 'a snapshot is due after the restore' };
  const now = deployment.now();
  // After a crash before the status was written, a second copy would push an older snapshot out.
  const saved = (await bucket.list()).find((each) => each.revision === revision);
  const name = saved?.name ?? snapshotName(now, revision);
  if (saved === undefined) {
    const chunks = snapshotChunks(await ObjectReader.open(tenant), now);
    yield* bucket.write(name, encrypted(chunks, 'root-key', deployment.env.GUNWALE_ROOT_KEY!));
  }
  return { status: { lastSnapshot: { name, time: now.toISOString(), revision } } };
}
