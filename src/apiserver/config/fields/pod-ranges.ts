/** The ranges from which nodes get their pod CIDRs. */
import { type Cidr, canonicalText, parseCidr } from '../../../machinery/meta/cidr.ts';
import { serviceRanges } from './network.ts';

const DEFAULT_RANGES = { 4: '10.244.0.0/16', 6: 'fd00:10:244::/56' };
/** Upstream's limit for IPv6. */
const MAX_SUBNET_BITS = 16;

export interface PodRangeSettings {
  serviceClusterIPRange: string;
  clusterCIDR: string;
  nodeCIDRMaskSizeIPv4: number;
  nodeCIDRMaskSizeIPv6: number;
}

export interface PodRange extends Cidr {
  /** The prefix length of a node's part. */
  maskSize: number;
}

/** Throws an Error with the reason. */
export function normalizeClusterCidr(text: string): string {
  const ranges = (text === '' ? [] : text.split(',')).map((part) => {
    const cidr = parseCidr(part.trim());
    if (cidr === undefined || cidr.mapped)
      throw new Error(`${JSON.stringify(part)} is not a valid CIDR, such as ${DEFAULT_RANGES[4]}`);
    return cidr;
  });
  if (new Set(ranges.map(({ family }) => family)).size < ranges.length)
    throw new Error('must have at most one range of each IP family');
  return ranges.map(canonicalText).join();
}

/** The cluster's IP families, the primary one first. */
export const familiesOf = ({ serviceClusterIPRange }: Pick<PodRangeSettings, 'serviceClusterIPRange'>): (4 | 6)[] =>
  serviceRanges(serviceClusterIPRange).map((range) => parseCidr(range)!.family);

export function podRanges(settings: PodRangeSettings): PodRange[] {
  const { clusterCIDR, nodeCIDRMaskSizeIPv4, nodeCIDRMaskSizeIPv6 } = settings;
  const texts = clusterCIDR ? clusterCIDR.split(',') : familiesOf(settings).map((family) => DEFAULT_RANGES[family]);
  return texts
    .map((text) => parseCidr(text)!)
    .map((cidr) => ({ ...cidr, maskSize: cidr.family === 4 ? nodeCIDRMaskSizeIPv4 : nodeCIDRMaskSizeIPv6 }));
}

export function maskSizeError(settings: PodRangeSettings): string | undefined {
  for (const range of podRanges(settings)) {
    const subject = `the node CIDR mask size ${range.maskSize}`;
    if (range.maskSize < range.length) return `${subject} must be at least that of ${canonicalText(range)}`;
    if (range.family === 6 && range.maskSize - range.length > MAX_SUBNET_BITS)
      return `${subject} must be at most ${MAX_SUBNET_BITS} above that of ${canonicalText(range)}`;
  }
  return undefined;
}
