import { shardSize } from '../../keyspace/size.ts';
import { PLAIN_META } from '../../protocol/keyspace.ts';
import { tenantObject } from '../../protocol/placement.ts';
import { BUILT_IN_CLUSTERS, CLUSTERS_PATH, TENANCY_VERSION } from '../../tenants/cluster-resource.ts';
import type { Deployment, TenantRef } from '../../tenants/tenant.ts';
import { clusterDefinition, DEFINITION_NAME, DEFINITION_VERSION } from './definition.ts';
import { callSystem, isConflict, readCluster } from './objects.ts';
import { READY, RECONCILED, readyStatus, updateStatus } from './status.ts';

/** Holds the installed version. Written last, so an interrupted installation is repeated. */
const MARKER = '/gunwale/management';
const APPLY_PATH = `/apis/apiextensions.k8s.io/v1/customresourcedefinitions/${DEFINITION_NAME}?fieldManager=gunwale&force=true`;

/** Gives `system` the Cluster resource and the objects of the built-in clusters. Safe to run concurrently. */
export async function installManagement(deployment: Deployment): Promise<void> {
  const keyspace = deployment.system.keyspace();
  const [marker] = (await keyspace.get([MARKER], { type: 'linearizable' })).records;
  if (marker !== undefined && Number(new TextDecoder().decode(marker.value)) >= DEFINITION_VERSION) return;
  await callSystem(deployment, 'PATCH', APPLY_PATH, clusterDefinition, 'application/apply-patch+yaml');
  await Promise.all(BUILT_IN_CLUSTERS.map((name) => addBuiltIn(deployment, name)));
  const value = new TextEncoder().encode(String(DEFINITION_VERSION));
  await keyspace.propose({ conditions: [], operations: [{ type: 'put', key: MARKER, value, meta: PLAIN_META }] });
}

/** Also sets the status, because the request that installs may be an operation on this cluster. */
async function addBuiltIn(deployment: Deployment, name: string): Promise<void> {
  const { ref } = (await deployment.find(name))!;
  const object = { apiVersion: TENANCY_VERSION, kind: 'Cluster', metadata: { name }, spec: ref.placement };
  await callSystem(deployment, 'POST', CLUSTERS_PATH, object).catch((error: unknown) => {
    if (!isConflict(error)) throw error;
  });
  const cluster = (await readCluster(deployment.system.keyspace(), name))!;
  if (cluster.status?.conditions !== undefined) return;
  const status = { ...(await readyStatus(deployment, cluster, ref)), sizeBytes: await followSize(deployment, ref) };
  await updateStatus(deployment, cluster, status, [READY, RECONCILED]);
}

/** A built-in cluster runs without its object, so its control loops report sizes only once they are asked to. */
async function followSize({ env }: Deployment, ref: TenantRef): Promise<number | undefined> {
  if (env.LOOPS === undefined) return undefined;
  const loops = tenantObject(env, env.LOOPS, ref.uid, ref.uid);
  const [size] = await Promise.all([shardSize(env, ref), loops.fetch('http://loops/report-sizes', { method: 'POST' })]);
  return size;
}
