/** kube-proxy and CoreDNS. */
import { join } from 'node:path';
import { kubeconfig } from '../../src/local/kubeconfig.ts';
import { COREDNS } from './images.ts';
import type { Kubectl } from './join.ts';
import type { Machine } from './machine.ts';
import { POD_RANGE } from './network.ts';

const MANIFEST = `
{apiVersion: v1, kind: ServiceAccount, metadata: {name: addons}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: addons}
roleRef: {kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, namespace: kube-system, name: addons}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: coredns}
data:
  Corefile: |
    .:53 {
      errors
      ready
      kubernetes cluster.local in-addr.arpa ip6.arpa {
        pods insecure
      }
    }
---
apiVersion: v1
kind: Service
metadata: {name: kube-dns}
spec: {clusterIP: 10.0.0.10, selector: {k8s-app: kube-dns}, ports: [{name: udp, port: 53, protocol: UDP}, {name: tcp, port: 53}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: coredns}
spec:
  selector: {matchLabels: {k8s-app: kube-dns}}
  template:
    metadata: {labels: {k8s-app: kube-dns}}
    spec:
      serviceAccountName: addons
      dnsPolicy: Default
      priorityClassName: system-cluster-critical
      volumes: [{name: config, configMap: {name: coredns}}]
      containers:
        - name: coredns
          image: ${COREDNS}
          args: [-conf, /etc/coredns/Corefile]
          volumeMounts: [{name: config, mountPath: /etc/coredns}]
          readinessProbe: {httpGet: {path: /ready, port: 8181}, periodSeconds: 2, timeoutSeconds: 5}
`;

export async function installAddons(
  kubectl: Kubectl,
  machines: readonly Machine[],
  programs: string,
  url: string,
  ca: string,
): Promise<void> {
  await kubectl(['apply', '-n', 'kube-system', '-f', '-'], `---${MANIFEST}`);
  const token = (await kubectl(['create', 'token', '-n', 'kube-system', 'addons', '--duration=24h'])).trim();
  for (const machine of machines) {
    await machine.write('/etc/kubernetes/proxy.kubeconfig', kubeconfig(url, ca, { token }));
    machine.start('kube-proxy', [
      join(programs, 'kube-proxy'),
      '--kubeconfig=/etc/kubernetes/proxy.kubeconfig',
      `--cluster-cidr=${POD_RANGE}`,
      // The size of the table is global.
      '--conntrack-max-per-core=0',
      '--oom-score-adj=0',
    ]);
  }
  await kubectl(['rollout', 'status', '-n', 'kube-system', 'deployment/coredns', '--timeout=4m']);
}
