/** Bounds the scheduled snapshots that an owner's deleted clusters leave in the bucket. */

import {
  type ClusterObject,
  KEEP_SNAPSHOTS_ANNOTATION,
  OWNER_LABEL,
} from '../../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import { touch } from '../../protocol/json-record.ts';
import { SnapshotBucket } from './bucket.ts';

/** In `system`, followed by `OWNER/NAME/UID`. */
const PREFIX = '/gunwale/deleted-snapshots/';
const KEPT_CLUSTERS = 5;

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
    const bucket = new SnapshotBucket({ deployment, cluster: { metadata: { name, uid } } });
    await bucket.remove(await bucket.list());
    await keyspace.propose({ conditions: [], operations: [{ type: 'delete', key }] });
  }
}
