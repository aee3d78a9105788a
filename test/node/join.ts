/** The two ways in which a machine becomes a node. */

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { kubeconfig } from '../../src/local/kubeconfig/kubeconfig.ts';
import { CHECKOUT, type Command } from '../runner/execute.ts';
import type { Daemon, Machine } from './machine.ts';
import { SERVER_URL } from './network.ts';
import { imageFile } from './programs.ts';
import { eventually, run } from './run.ts';
import type { ControlPlane } from './servers.ts';

export type Kubectl = (args: string[], input?: string) => Promise<string>;

export const GUNWALE: Command = [process.execPath, join(CHECKOUT, 'src/cli/gunwale.mjs')];
const AGENT_STATE = '/var/lib/gunwale';
const KUBELET_CONFIGURATION = { apiVersion: 'kubelet.config.k8s.io/v1beta1', kind: 'KubeletConfiguration' };

/** Writes /etc/kubernetes/kubelet.conf.d, for the kubelet's `--config-dir`. */
export function writeKubeletOverrides(machine: Machine): Promise<void> {
  return machine.write('/etc/kubernetes/kubelet.conf.d/50-test-node.conf', imageFile('kubelet.conf'));
}

function startKubelet(machine: Machine, kubelet: string, flags: string[]): Daemon {
  const common = ['--config-dir=/etc/kubernetes/kubelet.conf.d', `--node-ip=${machine.address}`, '--v=2'];
  return machine.start('kubelet', [kubelet, ...common, ...flags]);
}

/** Returns a bootstrap token whose holders get client certificates without further approval. */
export async function allowBootstrap(kubectl: Kubectl): Promise<string> {
  const [id, secret] = [3, 8].map((bytes) => randomBytes(bytes).toString('hex'));
  const token = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { namespace: 'kube-system', name: `bootstrap-token-${id}` },
    type: 'bootstrap.kubernetes.io/token',
    stringData: { 'token-id': id, 'token-secret': secret, 'usage-bootstrap-authentication': 'true' },
  };
  const roles = ['system:node-bootstrapper', 'system:certificates.k8s.io:certificatesigningrequests:nodeclient'];
  const bindings = roles.map((name) => ({
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'ClusterRoleBinding',
    metadata: { generateName: 'test-node-' },
    roleRef: { kind: 'ClusterRole', name },
    subjects: [{ kind: 'Group', name: 'system:bootstrappers' }],
  }));
  await kubectl(['create', '-f', '-'], JSON.stringify({ apiVersion: 'v1', kind: 'List', items: [token, ...bindings] }));
  return `${id}.${secret}`;
}

export async function joinByBootstrap(machine: Machine, kubelet: string, ca: string, token: string): Promise<void> {
  const configuration = {
    ...KUBELET_CONFIGURATION,
    authentication: { x509: { clientCAFile: '/etc/kubernetes/ca.crt' } },
    clusterDomain: 'cluster.local',
    clusterDNS: ['10.0.0.10'],
  };
  await machine.write('/etc/kubernetes/ca.crt', ca);
  await machine.write('/etc/kubernetes/kubelet.yaml', JSON.stringify(configuration));
  await machine.write('/etc/kubernetes/bootstrap.kubeconfig', kubeconfig(SERVER_URL, ca, { token }));
  startKubelet(machine, kubelet, [
    '--config=/etc/kubernetes/kubelet.yaml',
    '--bootstrap-kubeconfig=/etc/kubernetes/bootstrap.kubeconfig',
    '--kubeconfig=/etc/kubernetes/kubelet.kubeconfig',
  ]);
}

/** The arguments of the command that `gunwale node token --pod-network` prints. */
export async function agentArguments({ data }: ControlPlane, cluster = 'default'): Promise<string[]> {
  const target = [`--kubeconfig=${data}/operator.kubeconfig`, `--server=${SERVER_URL}`];
  const printed = await run([...GUNWALE, 'node', 'token', cluster, '--service-traffic', '--pod-network', ...target]);
  return /^gunwale (agent .*)/m.exec(printed)![1]!.split(' ');
}

export async function startAgent(machine: Machine, args: readonly string[]): Promise<Daemon> {
  const agent = machine.start('agent', [...GUNWALE, ...args]);
  // The log also has the output of earlier runs.
  const start = agent.output().length;
  const [outcome] = await eventually(
    `the agent of ${machine.name}`,
    () => /^(Ready|gunwale:)/m.exec(agent.output().slice(start)) ?? false,
  );
  if (outcome !== 'Ready') throw new Error(`The agent of ${machine.name} did not start:\n${agent.output()}`);
  return agent;
}

export function startKubeletOfAgent(machine: Machine, kubelet = 'kubelet'): Daemon {
  const files = [`--config=${AGENT_STATE}/kubelet.yaml`, `--kubeconfig=${AGENT_STATE}/kubelet.kubeconfig`];
  return startKubelet(machine, kubelet, files);
}

export async function joinByAgent(
  machine: Machine,
  kubelet: string,
  server: ControlPlane,
  cluster?: string,
): Promise<{ agent: Daemon; kubelet: Daemon }> {
  const agent = await startAgent(machine, await agentArguments(server, cluster));
  return { agent, kubelet: startKubeletOfAgent(machine, kubelet) };
}
