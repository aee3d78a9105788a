/** Runs kube-network-policies from the cluster's first NetworkPolicy on, so that other clusters do not pay for it. */
import { existsSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { at, texts } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { ENFORCEMENT_LABEL, type Enforcement } from '../../machinery/meta/container-nodes.ts';
import type { Client } from '../shared/client.ts';
import { KUBECONFIG, NODE_DNS_ADDRESS, STATIC_POD_FOLDER } from './components.ts';
import { failureOf, supervise, until } from './daemons.ts';

const PROGRAM = 'kube-network-policies';
/** Beside the kubelet's ports, which pods of the host network avoid. */
const METRICS = '127.0.0.1:10262';
const DNS_MANIFEST = `${STATIC_POD_FOLDER}/coredns.json`;
const DNS_CONFIG = '/run/coredns-pod.conf';
/** The expressions that its rules need, and that kernels often lack. */
const PROBE_RULES = 'table inet probe { chain probe { ct label set 100; queue num 100; }; }';

export async function probeEnforcement(): Promise<Enforcement> {
  if (!existsSync(`/usr/local/bin/${PROGRAM}`)) return 'old-image';
  return (await failureOf('nft', ['--check', '--file', '-'], PROBE_RULES)) === undefined
    ? 'enforced'
    : 'no-kernel-support';
}

/** The server reads the label when a policy is written. */
export async function publishEnforcement(client: Client, node: string, enforcement: Enforcement): Promise<void> {
  await client.json('PATCH', `/api/v1/nodes/${node}`, { metadata: { labels: { [ENFORCEMENT_LABEL]: enforcement } } });
}

/**
 * Policies allow DNS by selecting the pods of kube-dns, and the node's own server is no pod. This one stands before it,
 * so that such a policy works, and a policy without that rule blocks DNS as in other clusters.
 */
const DNS_POD: JsonObject = {
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: 'coredns', namespace: 'kube-system', labels: { 'k8s-app': 'kube-dns' } },
  spec: {
    priorityClassName: 'system-node-critical',
    priority: 2_000_001_000,
    dnsPolicy: 'Default',
    containers: [
      {
        name: 'coredns',
        image: 'localhost/gunwale-pause:1',
        imagePullPolicy: 'Never',
        command: ['/coredns', '-conf', '/Corefile'],
        ports: [
          { name: 'dns', containerPort: 53, protocol: 'UDP' },
          { name: 'dns-tcp', containerPort: 53, protocol: 'TCP' },
        ],
        volumeMounts: [
          { name: 'program', mountPath: '/coredns', readOnly: true },
          { name: 'config', mountPath: '/Corefile', readOnly: true },
        ],
      },
    ],
    volumes: [
      { name: 'program', hostPath: { path: '/usr/local/bin/coredns', type: 'File' } },
      { name: 'config', hostPath: { path: DNS_CONFIG, type: 'File' } },
    ],
  },
};

const restrictsEgress = (policy: KubeObject): boolean => texts(at(policy, 'spec', 'policyTypes')).includes('Egress');

export class PolicyEnforcer {
  readonly #node: string;
  readonly #client: () => Client;
  readonly #keep: (work: Promise<unknown>) => void;
  #started: Promise<void> | undefined;

  /** `keep` ends the node if its work fails. */
  constructor(node: string, client: () => Client, keep: (work: Promise<unknown>) => void) {
    this.#node = node;
    this.#client = client;
    this.#keep = keep;
  }

  /** Resolves when the policies are enforced. */
  async sync(policies: readonly KubeObject[]): Promise<void> {
    if (policies.length > 0) this.#started ??= this.#start();
    await Promise.all([this.#started, policies.some(restrictsEgress) ? this.#addDnsPod() : this.#removeDnsPod()]);
  }

  #start(): Promise<void> {
    const flags = [
      `--kubeconfig=${KUBECONFIG}`,
      `--hostname-override=${this.#node}`,
      `--metrics-bind-address=${METRICS}`,
    ];
    this.#keep(supervise(PROGRAM, [...flags, '--fail-open=false']));
    const started = until(() => failureOf('nft', ['list', 'table', 'inet', PROGRAM]));
    this.#keep(started);
    return started;
  }

  /** A cluster with DNS pods of its own needs none, and must not have its queries shared with this one. */
  async #addDnsPod(): Promise<void> {
    if (existsSync(DNS_MANIFEST)) return;
    const path = '/api/v1/namespaces/kube-system/pods?labelSelector=k8s-app%3Dkube-dns';
    const { items } = await this.#client().json<{ items: KubeObject[] }>('GET', path);
    if (items.some(({ metadata }) => metadata.annotations?.['kubernetes.io/config.mirror'] === undefined)) return;
    writeFileSync(DNS_CONFIG, `.:53 {\n  forward . ${NODE_DNS_ADDRESS}\n}\n`);
    // The kubelet ignores a name with a leading dot, so it never reads half of the file.
    writeFileSync(`${STATIC_POD_FOLDER}/.coredns`, JSON.stringify(DNS_POD));
    renameSync(`${STATIC_POD_FOLDER}/.coredns`, DNS_MANIFEST);
  }

  #removeDnsPod(): void {
    rmSync(DNS_MANIFEST, { force: true });
  }
}
