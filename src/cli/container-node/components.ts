/** Configures and starts the Kubernetes programs of a node. Each promise rejects if its program keeps failing. */
import { readFileSync, writeFileSync } from 'node:fs';
import { isIPv4 } from 'node:net';
import { totalmem } from 'node:os';
import { addToLoopback } from '../agent/address.ts';
import { runCommand, supervise } from './daemons.ts';
import type { NodeConfiguration } from './protocol.ts';

/** In memory: a node joins anew at each start, so its volume holds no credential. */
export const STATE_FOLDER = '/run/gunwale/agent';
const KUBECONFIG = `${STATE_FOLDER}/kubelet.kubeconfig`;
const KUBELET_OVERRIDES = '/etc/kubernetes/kubelet.conf.d';
/** Beside the kubelet's ports, which pods of the host network avoid. */
const DNS_READY = '127.0.0.1:10261';

export const HEALTH_URLS = { 'kube-proxy': 'http://127.0.0.1:10256/healthz', coredns: `http://${DNS_READY}/ready` };

/** The kubelet sees all of the host's memory, so it is told that what exceeds the container's limit is taken. */
export function runKubelet({ name, memoryBytes = Infinity }: NodeConfiguration): Promise<never> {
  const reserved = Math.max(0, totalmem() - memoryBytes);
  return supervise('kubelet', [
    `--config=${STATE_FOLDER}/kubelet.yaml`,
    `--config-dir=${KUBELET_OVERRIDES}`,
    `--kubeconfig=${KUBECONFIG}`,
    `--hostname-override=${name}`,
    ...(reserved > 0 ? [`--system-reserved=memory=${reserved}`] : []),
  ]);
}

export function runKubeProxy({ name }: NodeConfiguration): Promise<never> {
  const path = `${STATE_FOLDER}/kube-proxy.json`;
  const configuration = {
    apiVersion: 'kubeproxy.config.k8s.io/v1alpha1',
    kind: 'KubeProxyConfiguration',
    mode: 'iptables',
    hostnameOverride: name,
    clientConnection: { kubeconfig: KUBECONFIG },
    oomScoreAdj: 0,
    iptables: { minSyncPeriod: '100ms' },
    // Zero leaves the host's settings alone.
    conntrack: { maxPerCore: 0, tcpEstablishedTimeout: '0s', tcpCloseWaitTimeout: '0s' },
  };
  writeFileSync(path, JSON.stringify(configuration));
  return supervise('kube-proxy', [`--config=${path}`]);
}

/** Each node answers at the address of the Service kube-dns. If pods back that Service, kube-proxy sends queries to them. */
export async function runDns(address: string): Promise<never> {
  addToLoopback(address);
  // Otherwise kube-proxy rejects the queries of the host network, because the Service has no endpoints.
  const untracked = ['--wait', '-t', 'raw', '-A', 'OUTPUT', '-d', address, '-j', 'NOTRACK'];
  await runCommand(isIPv4(address) ? 'iptables' : 'ip6tables', untracked);
  const hasResolver = /^nameserver\s/m.test(readFileSync('/etc/resolv.conf', 'utf8'));
  const path = `${STATE_FOLDER}/Corefile`;
  writeFileSync(
    path,
    `.:53 {
  bind ${address}
  errors
  ready ${DNS_READY}
  kubernetes cluster.local in-addr.arpa ip6.arpa {
    kubeconfig ${KUBECONFIG} node
    pods insecure
    fallthrough in-addr.arpa ip6.arpa
  }
  ${hasResolver ? 'forward . /etc/resolv.conf' : ''}
  loadbalance
}
`,
  );
  return supervise('coredns', ['-conf', path]);
}
