import { isEnabled } from '../../machinery/api/features.ts';
import { mapOf, text } from '../../machinery/api/fields.ts';
import { deepCopy, deepEqual, type KubeObject } from '../../machinery/api/object.ts';
import { otherNodeError } from '../../machinery/certificates/requests.ts';
import { isContainerNodeUser } from '../../machinery/meta/container-nodes.ts';
import { nodeOf } from '../authz/node.ts';
import type { Attributes, Plugin } from '../context/context.ts';
import { refusal } from './chain.ts';
import { restrictContainerNode } from './node-restriction/container-nodes.ts';
import { restrictNode } from './node-restriction/nodes.ts';
import { restrictPodCertificate } from './node-restriction/pod-certificates.ts';
import { restrictPod } from './node-restriction/pods.ts';
import { restrictToken } from './node-restriction/tokens.ts';

/** Decides what the kubelet of a node asks for. */
type Restriction = (attributes: Attributes, node: string) => Promise<void> | void;

const LEASE_NAMESPACE = 'kube-node-lease';

/** What a node may change in the status of a claim. */
const CLAIM_STATUS: readonly string[] = ['capacity', 'conditions', 'allocatedResourceStatuses', 'allocatedResources'];

function withoutClaimStatus(claim: KubeObject): KubeObject {
  const copy = deepCopy(claim);
  delete copy.metadata.resourceVersion;
  delete copy.metadata.managedFields;
  copy.status = mapOf(copy.status);
  for (const key of CLAIM_STATUS) delete copy.status[key];
  return copy;
}

const restrictClaim: Restriction = (attributes, node) => {
  const { subresource, operation, object, old } = attributes;
  if (subresource !== 'status') throw refusal(attributes, 'may only update PVC status');
  if (operation !== 'UPDATE') throw refusal(attributes, `unexpected operation ${JSON.stringify(operation)}`);
  if (deepEqual(withoutClaimStatus(object!), withoutClaimStatus(old!))) return;
  const why = 'is not allowed to update fields other than status.quantity and status.conditions';
  throw refusal(attributes, `node ${JSON.stringify(node)} ${why}`);
};

const named = ({ operation, object, name }: Attributes) => (operation === 'CREATE' ? object?.metadata.name : name);

const restrictLease: Restriction = (attributes, node) => {
  if (attributes.namespace !== LEASE_NAMESPACE) {
    throw refusal(attributes, `can only access leases in the ${JSON.stringify(LEASE_NAMESPACE)} system namespace`);
  }
  if (named(attributes) === node) return;
  throw refusal(attributes, 'can only access node lease with the same name as the requesting node');
};

const restrictCSINode: Restriction = (attributes, node) => {
  if (named(attributes) !== node)
    throw refusal(attributes, 'can only access CSINode with the same name as the requesting node');
  if (attributes.subresource === 'status') throw refusal(attributes, 'CSIVolumeHealth feature gate is disabled');
};

const restrictResourceSlice: Restriction = (attributes, node) => {
  const { operation, object, old } = attributes;
  if (operation === 'UPDATE') return;
  const slice = operation === 'CREATE' ? object : old;
  if (text(mapOf(slice?.spec).nodeName) === node) return;
  const verb = operation.toLowerCase();
  throw refusal(attributes, `can only ${verb} ResourceSlice with the same NodeName as the requesting node`);
};

const restrictRequest: Restriction = (attributes, node) => {
  if (attributes.operation !== 'CREATE') return;
  if (isEnabled(attributes.ctx.config, 'AllowInsecureKubeletCertificateSigningRequests')) return;
  const error = otherNodeError(mapOf(attributes.object?.spec), `system:node:${node}`);
  if (error !== undefined) throw refusal(attributes, error);
};

const restrictions: ReadonlyMap<string, Restriction> = new Map<string, Restriction>([
  ['/pods', restrictPod],
  ['/nodes', restrictNode],
  ['/persistentvolumeclaims', restrictClaim],
  ['/serviceaccounts', restrictToken],
  ['certificates.k8s.io/podcertificaterequests', restrictPodCertificate],
  ['coordination.k8s.io/leases', restrictLease],
  ['storage.k8s.io/csinodes', restrictCSINode],
  ['resource.k8s.io/resourceslices', restrictResourceSlice],
  ['certificates.k8s.io/certificatesigningrequests', restrictRequest],
]);

/** Keeps nodes to themselves: their own Node, and the pods that are bound to them. */
export const nodeRestriction: Plugin = {
  name: 'NodeRestriction',
  operations: ['CREATE', 'UPDATE', 'DELETE'],
  admit: async (attributes) => {
    const { user } = attributes.ctx;
    const node = nodeOf(user);
    if (node === undefined) return;
    if (node === '') throw refusal(attributes, `could not determine node from user ${JSON.stringify(user.name)}`);
    if (isContainerNodeUser(user)) await restrictContainerNode(attributes, node);
    const { group, resource } = attributes.resource;
    await restrictions.get(`${group}/${resource}`)?.(attributes, node);
  },
};

/** For a cluster that has turned the plugin off. The server gives container nodes their rights, so it also limits them. */
export const containerNodeRestriction: Plugin = {
  ...nodeRestriction,
  admit: (attributes) => (isContainerNodeUser(attributes.ctx.user) ? nodeRestriction.admit!(attributes) : undefined),
};
