import { expect } from 'vitest';
import type { ClusterObject } from '../../../../../src/apiserver/tenants/cluster-resource.ts';
import type { KubeObject } from '../../../../../src/machinery/api/object.ts';
import { decodeStored, encodeStored } from '../../../../../src/machinery/codec/stored.ts';
import { clusterKey } from '../../../../../src/management/lifecycle/objects.ts';
import { Management } from '../support.ts';

export const HOUR = 3_600_000;
export const RBAC = '/clusters/system/apis/rbac.authorization.k8s.io/v1';

export const rejected = (status: number, text: string): object => ({
  status,
  body: { message: expect.stringContaining(text) },
});

/** Ann and Bob may create clusters. A user's token is their name. Ann is in the group `team`. */
export async function withOwners(): Promise<Management> {
  const m = await Management.start();
  await m.update('system', { settings: { staticTokens: 'ann,ann,,team\nbob,bob,' } });
  for (const user of ['ann', 'bob']) await m.grant(user, 'create');
  return m;
}

/** Changes a Cluster without admission, as release 0.3.0 does for the fields and annotations that it does not know. */
export async function storeUnchecked(
  m: Management,
  name: string,
  edit: (cluster: ClusterObject) => void,
): Promise<void> {
  const [key, keyspace] = [clusterKey(name), m.deployment.system.keyspace()];
  const [record] = (await keyspace.get([key], { type: 'linearizable' })).records;
  const cluster = decodeStored(record!) as unknown as ClusterObject;
  const spec = JSON.stringify(cluster.spec);
  edit(cluster);
  if (JSON.stringify(cluster.spec) !== spec) cluster.metadata.generation!++;
  const { value, tag } = encodeStored(cluster as unknown as KubeObject, record!.meta.tag.schema);
  const { labels, fields, terms } = record!.meta;
  await keyspace.propose({
    conditions: [],
    operations: [
      { type: 'put', key, value, meta: { labels, fields, terms, tag }, work: [{ loop: 'cluster', item: name }] },
    ],
  });
}
