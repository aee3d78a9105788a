/** Manifests of kube-proxy and CoreDNS, with the addresses of one cluster. */
import { readFileSync } from 'node:fs';
import type { Command } from 'commander';
import { hostPort } from '../../config/fields/network.ts';
import { projectFile } from '../../local/project.ts';
import type { NewCredential } from '../../tenants/credentials.ts';
import { type Client, hasStatus, LOOPBACK } from '../client.ts';
import { clusterPath, managementCommand, systemClient } from '../management.ts';
import { clusterUrl, type TargetFlags } from '../target.ts';
import { serviceNetwork } from './cluster-network.ts';

/** The values in the example files. */
const AGENT_URL = 'https://240.0.0.1:6443';
const DEFAULT_DNS_ADDRESS = '10.0.0.10';
const CREDENTIAL_SECONDS = 60;

interface EndpointSlice {
  endpoints: { addresses: string[] }[] | null;
  ports: { port: number }[] | null;
}

export function declareAddons(parent: Command): void {
  managementCommand(parent, 'addons <cluster>', 'print manifests of kube-proxy and CoreDNS for "kubectl apply"').action(
    async (name: string, flags: TargetFlags) => {
      process.stdout.write(await addonManifests(await adminClient(name, flags)));
    },
  );
}

/** The operator token is valid in no other cluster than `default` and `system`. */
async function adminClient(name: string, flags: TargetFlags): Promise<Client> {
  const system = systemClient(flags);
  const cluster = system.at(clusterUrl(system.target.server, name));
  if (name === 'default') return cluster;
  const request = { expirationSeconds: CREDENTIAL_SECONDS };
  const { token } = await system.json<NewCredential>('POST', clusterPath(name, 'kubeconfig'), request);
  return cluster.withCredentials({ authorization: `Bearer ${token}` });
}

/** Where pods reach the API, which suits nodes with and without an agent. */
async function apiUrl(admin: Client): Promise<string> {
  const path = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes';
  const slice = await admin.json<EndpointSlice>('GET', path).catch((error: unknown) => {
    if (!hasStatus(error, 404)) throw error;
  });
  const [address, port] = [slice?.endpoints?.[0]?.addresses[0], slice?.ports?.[0]?.port];
  if (address === undefined || port === undefined) return AGENT_URL;
  const url = `https://${hostPort(address, port)}`;
  return LOOPBACK.test(new URL(url).hostname) ? AGENT_URL : url;
}

/** An example file without its first line, which is about the file itself. */
const example = (name: string): string =>
  readFileSync(projectFile('docs/examples/node', name), 'utf8').replace(/^#.*\n/, '');

export async function addonManifests(admin: Client): Promise<string> {
  const [url, { dnsAddress }] = await Promise.all([apiUrl(admin), serviceNetwork(admin)]);
  const proxy = example('kube-proxy.yaml').replace(AGENT_URL, url);
  return `${proxy}---\n${example('coredns.yaml').replace(DEFAULT_DNS_ADDRESS, dnsAddress)}`;
}
