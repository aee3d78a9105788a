/** Clusters without the bootstrap objects, which take most of the time of a creation, a snapshot or a copy. */
import type { TenantUid } from '../../../src/machinery/api/identity.ts';
import type { KubeObject } from '../../../src/machinery/api/object.ts';
import { builtins } from '../../../src/machinery/api/resource.ts';
import { encodeStored } from '../../../src/machinery/codec/stored.ts';
import { clusterKey } from '../../../src/management/lifecycle/objects.ts';
import { ENCRYPTION_KEY } from '../../../src/management/operation-state.ts';
import { type Entry, encodeEntry } from '../../../src/management/snapshots/entries.ts';
import { commitTo } from '../../../src/management/snapshots/writer.ts';
import { tenantUidOf } from '../../../src/protocol/groups/placement.ts';
import { putJson } from '../../../src/protocol/storage/json-record.ts';
import { PLAIN_META } from '../../../src/protocol/storage/keyspace.ts';
import type { MemoryDeployment } from '../../support/memory-deployment.ts';
import { TestCluster } from '../../support/snapshots.ts';

export async function bareCluster(deployment: MemoryDeployment, settings: object = {}): Promise<TestCluster> {
  const id = crypto.randomUUID();
  const tenant = deployment.open({ ...deployment.system.ref, name: `c${id}`, uid: tenantUidOf(id) as TenantUid });
  await tenant.updateSettings((stored) => ({ ...stored, settings: { ...settings } }));
  await deployment.publish(tenant.ref);
  const created = new TestCluster(deployment, tenant);
  created.cluster.metadata.uid = id;
  return created;
}

/** `path` is like `v1/secrets/NAME`. A namespaced object is in `default`. */
export function entry(path: string, fields: object = {}, metadata: object = {}): Entry {
  const parts = path.split('/');
  const [name, plural, apiVersion] = [parts.pop()!, parts.pop()!, parts.join('/')];
  const resource = builtins.get(apiVersion)!.get(plural)!;
  const identity = { name, uid: name, ...(resource.namespaced && { namespace: 'default' }) };
  const object = { apiVersion, kind: resource.kind, metadata: { ...identity, ...metadata }, ...fields };
  return encodeEntry(resource, object as KubeObject);
}

export async function store({ tenant }: TestCluster, ...entries: Entry[]): Promise<void> {
  await commitTo(tenant)(entries.map(({ key, value, meta }) => ({ type: 'put', key, value, meta })));
}

export const namesIn = async (cluster: TestCluster, prefix?: string): Promise<string[]> =>
  Object.keys(await cluster.records(prefix)).map((key) => key.split('/').at(-1)!);

/** Stores the Cluster object in `system`, without admission. */
export async function storeObject({ deployment, cluster }: TestCluster, fields: object = {}): Promise<void> {
  const { value, tag } = encodeStored({ ...cluster, ...fields } as unknown as KubeObject, 1);
  const key = clusterKey(cluster.metadata.name);
  await commitTo(deployment.system)([{ type: 'put', key, value, meta: { ...PLAIN_META, tag } }]);
}

/** Leaves the cluster in the middle of a rotation of its data key. */
export async function beginOtherOperation({ tenant }: Pick<TestCluster, 'tenant'>): Promise<void> {
  await commitTo(tenant)([putJson(ENCRYPTION_KEY, { phase: 'compact', version: 1, hadPlaintext: false })]);
}

/** Unlike a spec, the settings accept a limit of a few bytes. */
export function limitStorage({ tenant }: TestCluster, storageQuotaBytes: number): Promise<unknown> {
  return tenant.updateSettings((stored) => ({ ...stored, limits: { storage: `${storageQuotaBytes}` } }));
}
