/** Manifests of kube-proxy and CoreDNS, with the addresses of one cluster. */
import type { Command } from 'commander';
import { agentEndpoint } from '../../apiserver/config/agents.ts';
import { hostPort } from '../../apiserver/config/fields/network.ts';
import { accessCluster } from '../cluster/access.ts';
import { type Client, ignoreStatus, isLoopback } from '../shared/client.ts';
import { clusterName, managementCommand } from '../shared/management.ts';
import { clusterAt, type TargetFlags } from '../shared/target.ts';
import { serviceNetwork } from './cluster-network.ts';
import { exampleFile } from './example-files.ts';

/** The values in the example files. */
const DEFAULT_API_URL = 'https://240.0.0.1:6443';
const DEFAULT_DNS_ADDRESS = '10.0.0.10';
const CREDENTIAL_SECONDS = 60;

interface EndpointSlice {
  endpoints: { addresses: string[] }[] | null;
  ports: { port: number }[] | null;
}

export function declareAddons(parent: Command): void {
  managementCommand(parent, 'addons <cluster>', 'print manifests of kube-proxy and CoreDNS for "kubectl apply"').action(
    async (name: string, flags: TargetFlags) => {
      const target = { ...flags, cluster: clusterName(name) };
      const { client } = await accessCluster(target, 'kubernetes-admin', undefined, CREDENTIAL_SECONDS);
      process.stdout.write(await addonManifests(client));
    },
  );
}

/** The endpoint of the `kubernetes` Service, if it serves without an agent. It leads to cluster `default` only. */
async function advertisedUrl(admin: Client): Promise<string | undefined> {
  if (clusterAt(admin.target.server) !== 'default') return undefined;
  const path = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes';
  const slice = await admin.json<EndpointSlice>('GET', path).catch(ignoreStatus(404));
  const [address, port] = [slice?.endpoints?.[0]?.addresses[0], slice?.ports?.[0]?.port];
  if (address === undefined || port === undefined) return undefined;
  const url = `https://${hostPort(address, port)}`;
  return isLoopback(url) ? undefined : url;
}

export async function addonManifests(admin: Client): Promise<string> {
  const [advertised, { ranges, dnsAddress }] = await Promise.all([advertisedUrl(admin), serviceNetwork(admin)]);
  const { address, port } = agentEndpoint({ serviceClusterIPRange: ranges });
  const url = advertised ?? `https://${hostPort(address, port)}`;
  const proxy = exampleFile('kube-proxy.yaml').replace(DEFAULT_API_URL, url);
  return `${proxy}---\n${exampleFile('coredns.yaml').replace(DEFAULT_DNS_ADDRESS, dnsAddress)}`;
}
