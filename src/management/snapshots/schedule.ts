/** The controller step for `spec.snapshots`. */
import { durationMilliseconds } from '../../config/authz/configuration.ts';
import { ShardedKeyspace } from '../../keyspace/sharded.ts';
import { SHARDABLE } from '../../keyspace/shards.ts';
import { passiveOf } from '../../keyspace/view.ts';
import { REGISTRY_PREFIX } from '../../protocol/keyspace.ts';
import type { Tenant } from '../../tenants/tenant.ts';
import type { ManagedCluster, ReconcileStep } from '../operations.ts';
import { SnapshotBucket, snapshotName } from './bucket.ts';
import { encrypted } from './envelope.ts';
import { type Job, runJob } from './jobs.ts';
import { ObjectReader, revisionAt, snapshotChunks } from './reader.ts';

const DEFAULT_RETAIN = 7;

export const scheduledSnapshots: ReconcileStep = async (managed) => {
  const { spec, status } = managed.cluster;
  if (spec.snapshots === undefined) return {};
  const { interval, retain = DEFAULT_RETAIN } = spec.snapshots;
  const intervalMs = durationMilliseconds(interval)!;
  const bucket = new SnapshotBucket(managed);
  const now = managed.deployment.now().getTime();
  const last = status?.lastSnapshot;
  const dueAt = last === undefined ? now : Date.parse(last.time) + intervalMs;
  if (now < dueAt) return { dueAt };
  const revision = await passiveRevision(managed.tenant);
  if (revision === last?.revision) return { dueAt: now + intervalMs - ((now - dueAt) % intervalMs) };
  const result = await runJob(managed, 'saving a snapshot', () => save(managed, bucket, revision, retain));
  return result.pending === undefined ? { ...result, dueAt: now + intervalMs } : result;
};

/** Rises with every write, and is read without waking the Raft group. Only `default` can have several shards. */
async function passiveRevision(tenant: Tenant): Promise<number> {
  const keyspace = tenant.keyspace();
  const keys = [REGISTRY_PREFIX, ...(keyspace instanceof ShardedKeyspace ? Object.values(SHARDABLE) : [])];
  const revisions = await Promise.all(keys.map((key) => revisionAt(passiveOf(keyspace), key)));
  return revisions.reduce((sum, revision) => sum + revision);
}

async function* save(
  { deployment, tenant }: ManagedCluster,
  bucket: SnapshotBucket,
  revision: number,
  retain: number,
): Job {
  if ((await tenant.settings())?.state === 'restoring') return { pending: 'a snapshot is due after the restore' };
  const now = deployment.now();
  // After a crash before the status was written, a second copy would push an older snapshot out.
  const saved = (await bucket.list()).find((each) => each.revision === revision);
  const name = saved?.name ?? snapshotName(now, revision);
  if (saved === undefined) {
    const chunks = snapshotChunks(await ObjectReader.open(tenant), now);
    yield* bucket.write(name, encrypted(chunks, 'root-key', deployment.env.GUNWALE_ROOT_KEY!));
  }
  await bucket.prune(retain);
  return { status: { lastSnapshot: { name, time: now.toISOString(), revision } } };
}
