/** The stored ServiceCIDR and `kubernetes` Service, which outlast a change of `--service-cluster-ip-range`. */
import { isIP } from 'node:net';
import { DEFAULT_SERVICE_RANGE } from '../../apiserver/config/fields/network.ts';
import type { Get } from '../../management/check/read.ts';
import { serverAddresses } from '../flags/network.ts';
import type { Options } from '../options.ts';

/** The addresses that the Service has or may get when it is created again, the current one first. */
export async function serviceAddresses(options: Options, get: Get, say: (line: string) => void): Promise<string[]> {
  const [service, range] = (await Promise.all([
    get('/api/v1/namespaces/default/services/kubernetes'),
    get('/apis/networking.k8s.io/v1/servicecidrs/kubernetes'),
  ])) as ({ spec: { clusterIP?: string; cidrs?: string[] } } | undefined)[];
  const wanted = String(options.values['service-cluster-ip-range'] ?? DEFAULT_SERVICE_RANGE);
  const stored = range?.spec.cidrs?.join() ?? wanted;
  // A second family is added to the stored range.
  if (stored !== wanted && stored !== wanted.split(',')[0])
    say(
      `Note: --service-cluster-ip-range is ${wanted}, but Services get addresses from the stored ServiceCIDR "kubernetes", ${stored}.`,
    );
  return [service?.spec.clusterIP ?? '', serverAddresses(options)[0]].filter((address) => isIP(address));
}
