/** `clusters/system/rewrap`: encrypts the settings record of every cluster with the first key of the root key ring. */

import * as v from 'valibot';
import { readJson, respondJson } from '../../apiserver/context/json-body.ts';
import { CLUSTER_RESOURCE, CLUSTERS_PREFIX } from '../../apiserver/tenants/cluster-resource.ts';
import { fingerprintOf, rootKeysOf, withAnyRootKey } from '../../apiserver/tenants/root-key.ts';
import { decryptSettings, ifAbsent } from '../../apiserver/tenants/settings.ts';
import type { Tenant } from '../../apiserver/tenants/tenant.ts';
import { badRequest, conflict } from '../../machinery/status/status.ts';
import { SETTINGS_KEY } from '../../protocol/storage/keyspace.ts';
import { initialRef, publishedTenant, readCluster } from '../lifecycle/objects.ts';
import { beginningBy } from '../operation-deadline.ts';
import type { Subresource, SubresourceRequest } from '../operations.ts';

/** Clusters of one request, which are woken together. */
const PAGE_CLUSTERS = 8;

const requestSchema = v.strictObject({
  /** Of the ring that the caller expects the Worker to have. */
  fingerprint: v.string(),
  after: v.optional(v.string(), ''),
});

export interface RewrapPage {
  clusters: { name: string; rewrapped?: boolean; error?: string }[];
  /** For the next request; absent after the last page. */
  after?: string;
}

function ringOf({ cluster, deployment }: SubresourceRequest): string {
  if (cluster.metadata.name !== 'system')
    throw badRequest('the root key belongs to the deployment: use clusters/system/rewrap');
  return deployment.env.GUNWALE_ROOT_KEY!;
}

export const rewrap: Subresource = {
  GET: async (call) => respondJson({ fingerprint: await fingerprintOf(ringOf(call)) }),
  async POST(call) {
    const ring = ringOf(call);
    const { fingerprint, after } = await readJson(call.request, requestSchema);
    if (fingerprint !== (await fingerprintOf(ring)))
      throw conflict(CLUSTER_RESOURCE, 'system', 'this instance of the Worker has other root keys than expected');
    if (after === '') await retireKeys(call.tenant, rootKeysOf(ring).slice(1));
    return respondJson(await rewrapPage(call, rootKeysOf(ring)[0]!, after));
  },
};

/** Scheduled snapshots are not rewritten, so `system` keeps the keys that open them. */
async function retireKeys(system: Tenant, keys: string[]): Promise<void> {
  const retired = (await system.settings())?.retiredRootKeys ?? [];
  if (keys.every((key) => retired.includes(key))) return;
  await system.updateSettings((stored) => ({
    ...stored,
    retiredRootKeys: [...new Set([...keys, ...(stored.retiredRootKeys ?? [])])],
  }));
}

async function rewrapPage(call: SubresourceRequest, key: string, after: string): Promise<RewrapPage> {
  const { records, more } = await call.deployment.system.keyspace().list({
    prefix: CLUSTERS_PREFIX,
    after: CLUSTERS_PREFIX + after,
    limit: 0,
    // A limit would make the replica count all remaining clusters for each page.
    maxBytes: 2 << 10,
    keysOnly: true,
    consistency: { type: 'linearizable' },
  });
  const names = records.slice(0, PAGE_CLUSTERS).map((record) => record.key.slice(CLUSTERS_PREFIX.length));
  const clusters = await Promise.all(
    names.map((name) =>
      rewrapCluster(call, name, key).then(
        (rewrapped) => ({ name, rewrapped }),
        (error: Error) => ({ name, error: error.message }),
      ),
    ),
  );
  return { clusters, after: more || records.length > names.length ? names.at(-1) : undefined };
}

/** Whether the cluster used another key. One that is being created has settings before it is in the directory. */
async function rewrapCluster(
  { deployment, deadline }: SubresourceRequest,
  name: string,
  key: string,
): Promise<boolean> {
  const cluster = await readCluster(deployment.system.keyspace(), name);
  if (cluster === undefined) return false;
  const tenant = (await publishedTenant(deployment, cluster)) ?? deployment.open(initialRef(cluster));
  const record = (await tenant.keyspace().get([SETTINGS_KEY], { type: 'linearizable' }).catch(ifAbsent))?.records[0];
  if (record === undefined) return false;
  if (await withAnyRootKey(key, () => decryptSettings(record.value, key, tenant.ref.uid))) return false;
  await beginningBy(deadline, tenant).updateSettings((stored) => stored);
  return true;
}
