/** What `kubeadm init` leaves in a cluster for `kubeadm join` to read. */
import type { ServiceNetwork } from './cluster-network.ts';

export const BOOTSTRAP_GROUP = 'system:bootstrappers:kubeadm:default-node-token';
const RBAC = 'rbac.authorization.k8s.io';
const NODES = 'system:nodes';
const REQUESTS = 'system:certificates.k8s.io:certificatesigningrequests';

/** An object, and the path of its collection. */
export type Placed = [collection: string, object: object];

const groups = (...names: string[]): object[] => names.map((name) => ({ apiGroup: RBAC, kind: 'Group', name }));

function clusterBinding(name: string, role: string, group: string): Placed {
  const roleRef = { apiGroup: RBAC, kind: 'ClusterRole', name: role };
  return [`/apis/${RBAC}/v1/clusterrolebindings`, { metadata: { name }, roleRef, subjects: groups(group) }];
}

function configMapReaders(name: string, namespace: string, configMap: string, subjects: object[]): Placed[] {
  const base = `/apis/${RBAC}/v1/namespaces/${namespace}`;
  const rules = [{ apiGroups: [''], resources: ['configmaps'], resourceNames: [configMap], verbs: ['get'] }];
  return [
    [`${base}/roles`, { metadata: { name }, rules }],
    [`${base}/rolebindings`, { metadata: { name }, roleRef: { apiGroup: RBAC, kind: 'Role', name }, subjects }],
  ];
}

function permissions(): Placed[] {
  const anonymous = [{ apiGroup: RBAC, kind: 'User', name: 'system:anonymous' }];
  const nodes = groups(BOOTSTRAP_GROUP, NODES);
  const rules = [{ apiGroups: [''], resources: ['nodes'], verbs: ['get'] }];
  return [
    ...configMapReaders('kubeadm:bootstrap-signer-clusterinfo', 'kube-public', 'cluster-info', anonymous),
    ...configMapReaders('kubeadm:nodes-kubeadm-config', 'kube-system', 'kubeadm-config', nodes),
    ...configMapReaders('kubeadm:kubelet-config', 'kube-system', 'kubelet-config', nodes),
    ...configMapReaders('kube-proxy', 'kube-system', 'kube-proxy', groups(BOOTSTRAP_GROUP)),
    [`/apis/${RBAC}/v1/clusterroles`, { metadata: { name: 'kubeadm:get-nodes' }, rules }],
    clusterBinding('kubeadm:get-nodes', 'kubeadm:get-nodes', BOOTSTRAP_GROUP),
    clusterBinding('kubeadm:kubelet-bootstrap', 'system:node-bootstrapper', BOOTSTRAP_GROUP),
    clusterBinding('kubeadm:node-autoapprove-bootstrap', `${REQUESTS}:nodeclient`, BOOTSTRAP_GROUP),
    clusterBinding('kubeadm:node-autoapprove-certificate-rotation', `${REQUESTS}:selfnodeclient`, NODES),
  ];
}

export async function kubeadmObjects(
  address: string,
  { ranges, dnsAddress }: ServiceNetwork,
  kubernetesVersion: string,
): Promise<Placed[]> {
  const { stringify } = await import('yaml');
  const configMap = (name: string, key: string, content: object): Placed => [
    '/api/v1/namespaces/kube-system/configmaps',
    { metadata: { name }, data: { [key]: stringify(content) } },
  ];
  return [
    configMap('kubeadm-config', 'ClusterConfiguration', {
      apiVersion: 'kubeadm.k8s.io/v1beta4',
      kind: 'ClusterConfiguration',
      kubernetesVersion,
      controlPlaneEndpoint: address,
      networking: { dnsDomain: 'cluster.local', serviceSubnet: ranges },
    }),
    configMap('kubelet-config', 'kubelet', {
      apiVersion: 'kubelet.config.k8s.io/v1beta1',
      kind: 'KubeletConfiguration',
      authentication: { x509: { clientCAFile: '/etc/kubernetes/pki/ca.crt' } },
      clusterDNS: [dnsAddress],
      clusterDomain: 'cluster.local',
      rotateCertificates: true,
    }),
    ['/api/v1/namespaces/kube-public/configmaps', { metadata: { name: 'cluster-info' } }],
    ...permissions(),
  ];
}
