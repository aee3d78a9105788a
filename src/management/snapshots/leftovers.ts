/** Bounds the scheduled snapshots that an owner's deleted clusters leave in the bucket. */

import {
  type ClusterObject,
  firstUidOf,
  KEEP_SNAPSHOTS_ANNOTATION,
  OWNER_LABEL,
} from '../../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import { touch } from '../../protocol/storage/json-record.ts';
import { readCluster } from '../lifecycle/objects.ts';
import { SnapshotBucket } from './bucket.ts';

/** In `system`, followed by `OWNER/NAME/UID`. */
const PREFIX = '/gunwale/deleted-snapshots/';
const KEPT_CLUSTERS = 5;

/** Its files from before the deletion may be newer than the backup that it came from. */
const isRestored = (cluster: ClusterObject | undefined): boolean =>
  cluster !== undefined &&
  cluster.metadata.deletionTimestamp === undefined &&
  firstUidOf(cluster) !== cluster.metadata.uid;

/** Records a deleted cluster that has files, and removes those of its owner's oldest such clusters. Idempotent. */
export async function retireSnapshots(deployment: Deployment, cluster: ClusterObject): Promise<void> {
  const { name, uid, labels, annotations } = cluster.metadata;
  if (deployment.env.SNAPSHOTS === undefined || annotations?.[KEEP_SNAPSHOTS_ANNOTATION] !== 'false') return;
  if ((await new SnapshotBucket({ deployment, cluster }).list()).length === 0) return;
  const keyspace = deployment.system.keyspace();
  const prefix = `${PREFIX}${labels?.[OWNER_LABEL]}/`;
  await keyspace.propose({ conditions: [], operations: [touch(`${prefix}${name}/${uid}`)] });
  const { records } = await keyspace.list({ prefix, limit: 0, consistency: { type: 'linearizable' } });
  for (const { key } of records.toSorted((a, b) => a.createRevision - b.createRevision).slice(0, -KEPT_CLUSTERS)) {
    const [name = '', uid = ''] = key.slice(prefix.length).split('/');
    if (isRestored(await readCluster(keyspace, name))) continue;
    const bucket = new SnapshotBucket({ deployment, cluster: { metadata: { name, uid } } });
    await bucket.remove(await bucket.list());
    await keyspace.propose({ conditions: [], operations: [{ type: 'delete', key }] });
  }
}
