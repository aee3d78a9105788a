/** Finds the addresses that the cluster and the engine's network both use. A CI job inside another cluster often has one. */
import { BlockList, isIP, isIPv4 } from 'node:net';

export const nameServersOf = (resolverFile: string): string[] =>
  resolverFile
    .split('\n')
    .flatMap((line) => /^nameserver\s+(\S+)/.exec(line)?.[1] ?? [])
    .filter(isIP);

export interface Upstreams {
  servers: string[];
  warning?: string;
}

/** The node answers at the cluster's DNS address itself, so a query that it forwarded there would circle for ever. */
export function upstreamsOf(nameServers: readonly string[], clusterDns: string): Upstreams {
  const servers = nameServers.filter((server) => server !== clusterDns);
  if (servers.length > 0 || nameServers.length === 0) return { servers };
  return {
    servers,
    warning: `it cannot pull images or resolve outside names, because the engine's DNS server ${clusterDns} is also the cluster's. Create the cluster with another --service-cluster-ip-range, or give the engine another DNS server.`,
  };
}

/** A warning if an IPv4 pod range takes an address that the node needs outside the cluster. */
export function podRangeClash(ranges: readonly string[], needed: readonly string[]): string | undefined {
  for (const range of ranges) {
    const [network = '', length] = range.split('/');
    if (!isIPv4(network)) continue;
    const pods = new BlockList();
    pods.addSubnet(network, Number(length));
    const taken = needed.find((address) => isIPv4(address) && pods.check(address));
    if (taken !== undefined)
      return `the pod range ${range} contains ${taken}, an address of the engine's network, so some connections will fail. Create the cluster with another --cluster-cidr.`;
  }
  return undefined;
}
