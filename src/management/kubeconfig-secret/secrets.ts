/** The Secrets in `system` that the controller has created for a Cluster. */

import {
  CLUSTER_NAME_LABEL,
  CLUSTER_UID_LABEL,
  type ClusterObject,
  type SecretRef,
  TENANCY_VERSION,
} from '../../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import type { ObjectMeta } from '../../machinery/api/object.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { callSystem, eachRecord } from '../lifecycle/objects.ts';

export interface Secret {
  metadata: ObjectMeta & SecretRef;
  immutable?: boolean;
  data?: Record<string, string>;
}

export interface Contents {
  labels: Record<string, string>;
  /** In base64. */
  data: Record<string, string>;
}

const collectionOf = ({ namespace }: SecretRef): string => `/api/v1/namespaces/${namespace}/secrets`;

export async function secretsOf({ system }: Deployment, { metadata }: ClusterObject): Promise<Secret[]> {
  const records = eachRecord(system.keyspace(), {
    prefix: '/registry/secrets/',
    selector: { labels: [{ op: 'in', key: CLUSTER_UID_LABEL, values: [metadata.uid!] }], fields: [] },
  });
  return Array.fromAsync(records, (record) => decodeStored(record) as unknown as Secret);
}

/** Fails rather than touch another Secret of that name: it creates one, or patches exactly `current`. */
export async function writeSecret(
  deployment: Deployment,
  cluster: ClusterObject,
  { ref, current, contents }: { ref: SecretRef; current: Secret | undefined; contents: Contents },
  query: '' | '?dryRun=All' = '',
): Promise<void> {
  const { data } = contents;
  if (current !== undefined) {
    const { uid, resourceVersion } = current.metadata;
    const patch = { metadata: { uid, resourceVersion, labels: contents.labels }, data };
    return void (await callSystem(deployment, 'PATCH', `${collectionOf(ref)}/${ref.name}${query}`, patch));
  }
  const { name, uid } = cluster.metadata;
  const labels = { ...contents.labels, [CLUSTER_NAME_LABEL]: name, [CLUSTER_UID_LABEL]: uid };
  const ownerReferences = [{ apiVersion: TENANCY_VERSION, kind: 'Cluster', name, uid }];
  const secret = { metadata: { ...ref, labels, ownerReferences }, type: 'cluster.x-k8s.io/secret', data };
  await callSystem(deployment, 'POST', collectionOf(ref) + query, secret);
}

export async function deleteSecrets(deployment: Deployment, secrets: Secret[]): Promise<void> {
  for (const { metadata } of secrets) {
    if (metadata.deletionTimestamp !== undefined) continue;
    const options = {
      apiVersion: 'v1',
      kind: 'DeleteOptions',
      preconditions: { uid: metadata.uid, resourceVersion: metadata.resourceVersion },
    };
    await callSystem(deployment, 'DELETE', `${collectionOf(metadata)}/${metadata.name}`, options);
  }
}
