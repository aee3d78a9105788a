/** The objects that a cluster needs for container nodes, which run their add-ons, such as kube-proxy and DNS, themselves. */
import { DEFAULT_STORAGE_CLASS, defaultStorageClassOf } from '../../apiserver/admission/default-classes.ts';
import { keyOfEntry, putObject, updatedTo } from '../../apiserver/bootstrap/records.ts';
import { clusterDnsAddress } from '../../apiserver/config/fields/network.ts';
import type { Config } from '../../apiserver/config/index.ts';
import { SIMULATED_PROVISIONER } from '../../apiserver/resources/workload-triggers/volumes.ts';
import type { Tenant } from '../../apiserver/tenants/tenant.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../machinery/api/object.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { CONTAINER_NODE_GROUP, CONTAINER_NODE_LABEL, LOCAL_PROVISIONER } from '../../machinery/meta/container-nodes.ts';
import { atRevision } from '../../protocol/storage/at-revision.ts';
import { callTenant, ignoreCodes, readObject } from '../tenant-api.ts';

const RBAC_GROUP = 'rbac.authorization.k8s.io';
const CLASSES = '/apis/storage.k8s.io/v1/storageclasses';
const CLASS_NAME = 'standard';
const READ = ['get', 'list', 'watch'];

const RULES: JsonObject[] = [
  { apiGroups: [''], resources: ['namespaces', 'nodes', 'persistentvolumeclaims', 'services'], verbs: READ },
  { apiGroups: [''], resources: ['pods'], verbs: ['list', 'watch'] },
  { apiGroups: [''], resources: ['services/status'], verbs: ['patch'] },
  { apiGroups: [''], resources: ['persistentvolumes'], verbs: [...READ, 'create', 'delete'] },
  { apiGroups: ['discovery.k8s.io'], resources: ['endpointslices'], verbs: READ },
  { apiGroups: ['networking.k8s.io'], resources: ['networkpolicies', 'servicecidrs'], verbs: READ },
  { apiGroups: ['storage.k8s.io'], resources: ['storageclasses'], verbs: READ },
];

/**
 * An update goes straight to storage, as for the bootstrap roles. After an upgrade, a webhook that runs on these nodes
 * could otherwise keep them from ever starting.
 */
async function ensureRbac(tenant: Tenant, resource: string, fields: JsonObject, now: Date): Promise<void> {
  const object = { metadata: { name: CONTAINER_NODE_GROUP }, ...fields };
  const entry = { groupVersion: `${RBAC_GROUP}/v1`, resource, object, manager: 'gunwale' };
  const [key, keyspace] = [keyOfEntry(entry), tenant.keyspace()];
  const [record] = (await keyspace.get([key], { type: 'linearizable' })).records;
  if (record === undefined) return void (await create(tenant, `/apis/${entry.groupVersion}/${resource}`, object));
  const current = decodeStored(record);
  if (Object.entries(fields).every(([name, value]) => deepEqual(current[name], value))) return;
  const put = putObject(entry, updatedTo(entry, current, { ...current, ...fields }, now), current);
  // It fails if another node of the cluster was first.
  await keyspace.propose({ conditions: [atRevision(key, record.modRevision)], operations: [put] });
}

/** Several nodes of a cluster start at once. */
const create = (tenant: Tenant, collection: string, object: object): Promise<unknown> =>
  callTenant(tenant, 'POST', collection, object).catch(ignoreCodes(409));

async function ensureDefaultClass(tenant: Tenant): Promise<void> {
  const list = await callTenant<{ items: KubeObject[] }>(tenant, 'GET', CLASSES).catch(ignoreCodes(404));
  if (list === undefined) return;
  const named = list.items.find(({ metadata }) => metadata.name === CLASS_NAME);
  if (named?.provisioner === SIMULATED_PROVISIONER) {
    const options = { preconditions: { uid: named.metadata.uid } };
    await callTenant(tenant, 'DELETE', `${CLASSES}/${CLASS_NAME}`, options).catch(ignoreCodes(404, 409));
  } else if (named !== undefined) return;
  if (defaultStorageClassOf(list.items.filter((one) => one !== named)) !== undefined) return;
  await create(tenant, CLASSES, {
    metadata: { name: CLASS_NAME, annotations: { [DEFAULT_STORAGE_CLASS]: 'true' } },
    provisioner: LOCAL_PROVISIONER,
    volumeBindingMode: 'WaitForFirstConsumer',
  });
}

/** It reserves the address at which each node answers, and gives it the name that charts expect. */
async function ensureDnsService(tenant: Tenant, { serviceClusterIPRange }: Config): Promise<void> {
  const services = '/api/v1/namespaces/kube-system/services';
  const clusterIP = clusterDnsAddress(serviceClusterIPRange);
  if (clusterIP === undefined || (await readObject(tenant, `${services}/kube-dns`)) !== undefined) return;
  const labels = { 'k8s-app': 'kube-dns' };
  const ports = [
    { name: 'dns', port: 53, protocol: 'UDP' },
    { name: 'dns-tcp', port: 53, protocol: 'TCP' },
  ];
  const service = { metadata: { name: 'kube-dns', labels }, spec: { clusterIP, selector: labels, ports } };
  // 422: another Service has the address, as this one has if another node was first.
  await create(tenant, services, service).catch(ignoreCodes(422));
}

/** A kubelet may not give itself the label. The Node also gets its pod range while the container starts. */
export async function registerNode(tenant: Tenant, name: string): Promise<void> {
  await create(tenant, '/api/v1/nodes', { metadata: { name, labels: { [CONTAINER_NODE_LABEL]: 'true' } } });
}

export async function installAddons(tenant: Tenant, config: Config, now: Date): Promise<void> {
  await Promise.all([
    ensureRbac(tenant, 'clusterroles', { rules: RULES }, now),
    ensureRbac(
      tenant,
      'clusterrolebindings',
      {
        roleRef: { apiGroup: RBAC_GROUP, kind: 'ClusterRole', name: CONTAINER_NODE_GROUP },
        subjects: [{ apiGroup: RBAC_GROUP, kind: 'Group', name: CONTAINER_NODE_GROUP }],
      },
      now,
    ),
    ensureDefaultClass(tenant),
    ensureDnsService(tenant, config),
  ]);
}
