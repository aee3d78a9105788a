/** Configures and starts the Kubernetes programs of a node. Each promise rejects if its program keeps failing. */
import { writeFileSync } from 'node:fs';
import { isIPv4 } from 'node:net';
import { addToLoopback } from '../agent/address.ts';
import { upstreamsOf } from './address-clashes.ts';
import { runCommand, supervise, warn } from './daemons.ts';
import { memorySettings } from './memory.ts';
import type { NodeConfiguration } from './protocol.ts';
import { isInUserNamespace, nameServers } from './surroundings.ts';

type Gates = Record<string, boolean>;

/** In memory: a node joins anew at each start, so its volume holds no credential. */
export const STATE_FOLDER = '/run/gunwale/agent';
export const KUBECONFIG = `${STATE_FOLDER}/kubelet.kubeconfig`;
const KUBELET_OVERRIDES = '/etc/kubernetes/kubelet.conf.d';
export const STATIC_POD_FOLDER = '/etc/kubernetes/manifests';
/** A second address of the node's DNS server, which kube-proxy never redirects. An outer cluster may use 169.254.20.10. */
export const NODE_DNS_ADDRESS = '169.254.71.53';
/** Beside the kubelet's ports, which pods of the host network avoid. */
const DNS_READY = '127.0.0.1:10261';

export const HEALTH_URLS = { 'kube-proxy': 'http://127.0.0.1:10256/healthz', coredns: `http://${DNS_READY}/ready` };

/** The kubelet of another release exits at a gate that it does not know. It no longer lists those that are locked. */
export async function knownGates(gates: Gates = {}): Promise<Gates> {
  if (Object.keys(gates).length === 0) return gates;
  const help = await runCommand('kubelet', ['--help']);
  const listed = new Set(help.split(/\s/).flatMap((word) => /^(\w+)=true\|false$/.exec(word)?.[1] ?? []));
  const entries = Object.entries(gates);
  const unknown = entries.filter(([name]) => !listed.has(name)).map(([name]) => name);
  if (unknown.length > 0) warn(`its kubelet cannot set these feature gates: ${unknown.join(', ')}.`);
  return Object.fromEntries(entries.filter(([name]) => listed.has(name)));
}

export function runKubelet(
  { name, memoryBytes }: NodeConfiguration,
  gates: Gates,
  signal?: AbortSignal,
): Promise<void> {
  const derived = {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    featureGates: { ...gates, ...(isInUserNamespace() && { KubeletInUserNamespace: true }) },
    staticPodPath: STATIC_POD_FOLDER,
    ...memorySettings(memoryBytes),
  };
  // The files of the image come later, so a custom image can override these.
  writeFileSync(`${KUBELET_OVERRIDES}/00-derived.conf`, JSON.stringify(derived));
  const files = [
    `--config=${STATE_FOLDER}/kubelet.yaml`,
    `--config-dir=${KUBELET_OVERRIDES}`,
    `--kubeconfig=${KUBECONFIG}`,
  ];
  return supervise('kubelet', [...files, `--hostname-override=${name}`], signal);
}

export function runKubeProxy({ name }: NodeConfiguration, featureGates: Gates): Promise<void> {
  const path = `${STATE_FOLDER}/kube-proxy.json`;
  const configuration = {
    apiVersion: 'kubeproxy.config.k8s.io/v1alpha1',
    kind: 'KubeProxyConfiguration',
    featureGates,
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
export async function runDns(address: string): Promise<void> {
  for (const one of [address, NODE_DNS_ADDRESS]) addToLoopback(one);
  // Otherwise kube-proxy rejects the queries of the host network, because the Service has no endpoints.
  const untracked = ['--wait', '-t', 'raw', '-A', 'OUTPUT', '-d', address, '-j', 'NOTRACK'];
  await runCommand(isIPv4(address) ? 'iptables' : 'ip6tables', untracked);
  const { servers, warning } = upstreamsOf(nameServers(), address);
  if (warning !== undefined) warn(warning);
  const path = `${STATE_FOLDER}/Corefile`;
  writeFileSync(
    path,
    `.:53 {
  bind ${address} ${NODE_DNS_ADDRESS}
  errors
  ready ${DNS_READY}
  kubernetes cluster.local in-addr.arpa ip6.arpa {
    kubeconfig ${KUBECONFIG} node
    pods insecure
    fallthrough in-addr.arpa ip6.arpa
  }
  ${servers.length > 0 ? `forward . ${servers.join(' ')}` : ''}
  loadbalance
}
`,
  );
  return supervise('coredns', ['-conf', path]);
}
