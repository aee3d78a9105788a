/** The addresses that the software on a cluster's nodes must be told. */
import { clusterDnsAddress } from '../../apiserver/config/fields/network.ts';
import { UsageError } from '../../local/usage.ts';
import type { Client } from '../shared/client.ts';

export interface ServiceNetwork {
  /** One or two, separated by a comma. */
  ranges: string;
  dnsAddress: string;
}

export async function serviceNetwork(admin: Client): Promise<ServiceNetwork> {
  const path = '/apis/networking.k8s.io/v1/servicecidrs/kubernetes';
  const ranges = (await admin.json<{ spec: { cidrs: string[] } }>('GET', path)).spec.cidrs.join(',');
  const dnsAddress = clusterDnsAddress(ranges);
  if (dnsAddress === undefined)
    throw new UsageError(`The Service range ${ranges} is too small: cluster DNS takes its tenth address.`);
  return { ranges, dnsAddress };
}
