/** Admission in `system` for `spec.kubeconfigSecret`, and for the labels that tie a Secret to its Cluster. */

import { refusal } from '../../apiserver/admission/chain.ts';
import { requireAny } from '../../apiserver/admission/permission.ts';
import type { Attributes, Plugin } from '../../apiserver/context/context.ts';
import { generatedName } from '../../apiserver/resources/names.ts';
import {
  CLUSTER_KIND,
  CLUSTER_NAME_LABEL,
  CLUSTER_UID_LABEL,
  type ClusterObject,
  kubeconfigSecretOf,
  type SecretRef,
  secretFormatOf,
  TENANCY_GROUP,
} from '../../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { dnsLabelErrors, dnsSubdomainErrors } from '../../machinery/meta/names.ts';
import { causes, invalid, type StatusCause } from '../../machinery/status/status.ts';
import { atRevision } from '../../protocol/storage/at-revision.ts';
import { mayIssueCredentials } from '../credentials/permission.ts';
import { isServer } from '../lifecycle/guards/owners.ts';
import { differs } from '../lifecycle/guards/validation.ts';
import { annotatedOwner, clusterKey } from '../lifecycle/objects.ts';
import { APPROVAL_ANNOTATION, approvalOf } from './approval.ts';
import { FORMAT_LABEL } from './contents.ts';

const FIELD = 'spec.kubeconfigSecret';
/** What the controller does on the writer's behalf, and `get`, without which the credential would be someone else's. */
const SECRET_VERBS = ['get', 'create', 'update', 'delete'];

const clustersOf = ({ object, old }: Attributes): [ClusterObject, ClusterObject | undefined] => [
  object as unknown as ClusterObject,
  old as ClusterObject | undefined,
];

const namesNewSecret = (cluster: ClusterObject, old: ClusterObject | undefined): boolean =>
  differs(kubeconfigSecretOf(cluster), old && kubeconfigSecretOf(old));

/** Follows `ClusterLifecycle`, which sets the owner and the spec. */
export const kubeconfigSecretAdmission = (deployment: Deployment): Plugin => ({
  name: 'ClusterKubeconfigSecret',
  resources: [`${TENANCY_GROUP}/clusters`],
  operations: ['CREATE', 'UPDATE'],
  async admit(attributes) {
    const [cluster, old] = clustersOf(attributes);
    const { metadata } = cluster;
    const annotations = metadata.annotations!;
    delete annotations[APPROVAL_ANNOTATION];
    if (kubeconfigSecretOf(cluster) === undefined) return;
    // The approval covers the name.
    if (!metadata.name && metadata.generateName) metadata.name = generatedName(metadata.generateName);
    const approval = namesNewSecret(cluster, old)
      ? await approvalOf(deployment, cluster)
      : old?.metadata.annotations?.[APPROVAL_ANNOTATION];
    if (approval !== undefined) annotations[APPROVAL_ANNOTATION] = approval;
  },
  async validate(attributes) {
    const [cluster, old] = clustersOf(attributes);
    const secret = kubeconfigSecretOf(cluster);
    if (secret === undefined) return;
    const errors = fieldErrors(cluster, old, secret);
    if (errors.length > 0) throw invalid(CLUSTER_KIND, cluster.metadata.name, errors);
    if (!namesNewSecret(cluster, old) && secretFormatOf(cluster) === secretFormatOf(old!)) return;
    await mayIssueCredentials(attributes.ctx, cluster, () =>
      refusal(attributes, `${FIELD} requires owning the cluster, or "create" on its clusters/kubeconfig`),
    );
    // A request to create is authorized without a name.
    for (const verb of SECRET_VERBS)
      await requireAny(
        attributes.ctx,
        [{ verb, resource: 'secrets', ...secret, ...(verb === 'create' && { name: '' }) }],
        () => refusal(attributes, `${FIELD} requires "${verb}" on the Secret ${secret.namespace}/${secret.name}`),
      );
  },
});

function fieldErrors(cluster: ClusterObject, old: ClusterObject | undefined, secret: SecretRef): StatusCause[] {
  if (cluster.metadata.name === 'system') return [causes.forbidden(FIELD, '"system" cannot hold its own kubeconfig')];
  if (old !== undefined && annotatedOwner(cluster) !== annotatedOwner(old) && !namesNewSecret(cluster, old)) {
    const why = 'the previous owner could read the renewed credentials: remove or change this field with the transfer';
    return [causes.forbidden(FIELD, why)];
  }
  return [
    ...dnsLabelErrors(secret.namespace).map((why) => causes.invalid(`${FIELD}.namespace`, secret.namespace, why)),
    ...dnsSubdomainErrors(secret.name).map((why) => causes.invalid(`${FIELD}.name`, secret.name, why)),
  ];
}

/** Only the server can mark a Secret as a Cluster's, and nobody can remove the mark. So a copy is an ordinary Secret. */
export const kubeconfigSecretLabels: Plugin = {
  name: 'KubeconfigSecretLabels',
  resources: ['/secrets'],
  operations: ['CREATE', 'UPDATE'],
  admit({ ctx, object, old }) {
    if (isServer(ctx.user)) return;
    const { metadata } = object!;
    const {
      [CLUSTER_UID_LABEL]: uid,
      [CLUSTER_NAME_LABEL]: name = '',
      [FORMAT_LABEL]: format,
    } = old?.metadata.labels ?? {};
    if (uid === undefined) delete metadata.labels?.[CLUSTER_UID_LABEL];
    else
      metadata.labels = {
        ...metadata.labels,
        [CLUSTER_UID_LABEL]: uid,
        [CLUSTER_NAME_LABEL]: name,
        ...(format && { [FORMAT_LABEL]: format }),
      };
  },
  /** A late run of the controller must not create a Secret that the spec has ceased to name. */
  async charge(attributes) {
    const { ctx, object, old } = attributes;
    const { labels, namespace, name } = object!.metadata;
    if (old !== undefined || labels?.[CLUSTER_UID_LABEL] === undefined) return undefined;
    const key = clusterKey(labels[CLUSTER_NAME_LABEL] ?? '');
    const [record] = (await ctx.keyspace.get([key], { type: 'linearizable' })).records;
    const cluster = record && (decodeStored(record) as unknown as ClusterObject);
    const isCurrent = cluster?.metadata.uid === labels[CLUSTER_UID_LABEL] && !cluster.metadata.deletionTimestamp;
    if (!isCurrent || differs(kubeconfigSecretOf(cluster), { namespace, name }))
      throw refusal(attributes, `${FIELD} no longer names it`);
    return { conditions: [atRevision(key, record?.modRevision)], operations: [] };
  },
};
