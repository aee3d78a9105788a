/** The addresses and ports of Services, and the endpoint of the `kubernetes` Service. */
import * as v from 'valibot';
import {
  addressText,
  type Cidr,
  canonicalText,
  masked,
  parseCidr,
  parseLeniently,
} from '../../../machinery/meta/cidr.ts';
import { traitsOfName } from '../../../protocol/cluster-traits.ts';

export const DEFAULT_SERVICE_RANGE = '10.0.0.0/24';
export const DEFAULT_NODE_PORTS = '30000-32767';
export const DEFAULT_ADVERTISE_ADDRESS = '127.0.0.1';
export const ENDPOINT_RECONCILERS = ['lease', 'master-count', 'none'] as const;
export const MAX_PORT = 65535;

/** kube-apiserver stops at /29 for IPv4, but clusters with smaller ranges exist. */
const PREFIX_LENGTHS = { 4: [0, 32], 6: [64, 125] } as const;

function parseServiceRange(text: string): Cidr {
  const cidr = parseCidr(text);
  if (cidr === undefined || cidr.mapped)
    throw new Error(`${JSON.stringify(text)} is not a valid CIDR, such as 10.96.0.0/16 or fd00:10::/112`);
  const [shortest, longest] = PREFIX_LENGTHS[cidr.family];
  if (cidr.length > longest) throw new Error(`${text} is too small: the prefix length may be at most ${longest}`);
  if (cidr.length < shortest) throw new Error(`${text} is too large: the prefix length must be at least ${shortest}`);
  return cidr;
}

/** One or two ranges in canonical form, the primary one first. Throws an Error with the reason. */
export function serviceRanges(text: string): string[] {
  const ranges = (text || DEFAULT_SERVICE_RANGE).split(',').map(parseServiceRange);
  if (ranges.length > 2) throw new Error('must not contain more than two entries');
  if (ranges[0]!.family === ranges[1]?.family) throw new Error('the two ranges must be of different IP family');
  return ranges.map(canonicalText);
}

/** The first usable address of the primary range. */
export function kubernetesServiceAddress(ranges: string): string {
  const primary = parseCidr(serviceRanges(ranges)[0]!)!;
  return addressText(primary.family, masked(primary) + 1n);
}

/** By convention the tenth address of the primary range. Undefined if the range is too small. */
export function clusterDnsAddress(ranges: string): string | undefined {
  const primary = parseCidr(serviceRanges(ranges)[0]!)!;
  const hostBits = (primary.family === 4 ? 32 : 128) - primary.length;
  return hostBits < 4 ? undefined : addressText(primary.family, masked(primary) + 10n);
}

export interface PortRange {
  first: number;
  last: number;
}

/** Reads `PORT`, `FIRST-LAST` or `FIRST+OFFSET`. Throws an Error with the reason. */
export function parsePortRange(text: string): PortRange {
  const [, start, sign, end = start] = /^(\d+)(?:([-+])(\d+))?$/.exec(text.trim() || DEFAULT_NODE_PORTS) ?? [];
  if (start === undefined) throw new Error('unable to parse port range: use FIRST-LAST, FIRST+OFFSET or one port');
  const first = Number(start);
  const last = Number(end) + (sign === '+' ? first : 0);
  if (Math.max(first, last) > MAX_PORT) throw new Error(`the port range cannot be greater than ${MAX_PORT}`);
  if (last < first) throw new Error('end port cannot be less than start port');
  return { first, last };
}

export const portRangeText = ({ first, last }: PortRange): string => `${first}-${last}`;
export const includesPort = ({ first, last }: PortRange, port: number): boolean => port >= first && port <= last;

export const hostPort = (host: string, port: number): string => `${host.includes(':') ? `[${host}]` : host}:${port}`;

export const normalizedBy = (normalize: (text: string) => string) =>
  v.pipe(
    v.string(),
    v.rawTransform(({ dataset, addIssue, NEVER }) => {
      try {
        return normalize(dataset.value);
      } catch (error) {
        addIssue({ message: (error as Error).message });
        return NEVER;
      }
    }),
  );

export const normalizeServiceRanges = (text: string): string => serviceRanges(text).join();
export const normalizePortRange = (text: string): string => portRangeText(parsePortRange(text));

/** Text that is not an address is returned as it is. */
export function normalizeAddress(text: string): string {
  const parsed = parseLeniently(text);
  return parsed === undefined ? text : addressText(parsed.mapped ? 4 : parsed.family, parsed.address);
}

export const networkFields = {
  /** Sets the IP families and the default ServiceCIDR. Addresses come from the stored ServiceCIDRs. */
  serviceClusterIPRange: v.optional(normalizedBy(normalizeServiceRanges), DEFAULT_SERVICE_RANGE),
  serviceNodePortRange: v.optional(normalizedBy(normalizePortRange), DEFAULT_NODE_PORTS),
  /** 0: the `kubernetes` Service has type ClusterIP. */
  kubernetesServiceNodePort: v.optional(v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(MAX_PORT)), 0),
  endpointReconcilerType: v.optional(v.picklist(ENDPOINT_RECONCILERS), 'lease'),
  advertiseAddress: v.optional(normalizedBy(normalizeAddress), DEFAULT_ADVERTISE_ADDRESS),
};

export type NetworkSettings = { [Name in keyof typeof networkFields]: v.InferOutput<(typeof networkFields)[Name]> };

export function nodePortError(range: string, port: number): string | undefined {
  if (port === 0 || includesPort(parsePortRange(range), port)) return undefined;
  return `kubernetes service node port range ${range} doesn't contain ${port}`;
}

const isIPv6Primary = (ranges: string): boolean => kubernetesServiceAddress(ranges).includes(':');

/** Takes the settings as given: a cluster may inherit an address of the other family from its deployment. */
export function advertiseError(
  given: { [Name in keyof NetworkSettings]?: NetworkSettings[Name] | undefined },
): string | undefined {
  const { advertiseAddress: address, serviceClusterIPRange: ranges } = given;
  if (address === undefined) return undefined;
  if (parseLeniently(address) === undefined) return 'must be an IP address';
  if (ranges === undefined || given.endpointReconcilerType === 'none') return undefined;
  if (isIPv6Primary(ranges) === normalizeAddress(address).includes(':')) return undefined;
  return `service IP family "${serviceRanges(ranges)[0]}" must match public address family "${address}"`;
}

/** The endpoint of the `kubernetes` Service. The default is the loopback address of the Service's family. */
export const endpointAddress = ({ advertiseAddress, serviceClusterIPRange }: NetworkSettings): string =>
  advertiseAddress === DEFAULT_ADVERTISE_ADDRESS && isIPv6Primary(serviceClusterIPRange) ? '::1' : advertiseAddress;

/** `host:port`, if an address is advertised. It leads to cluster `default` only. */
export function advertisedAddress(
  config: NetworkSettings & { securePort: number; tenant: { name: string } },
): string | undefined {
  const { advertiseAddress, securePort, tenant } = config;
  const isAdvertised = traitsOfName(tenant.name).servedAtRoot && advertiseAddress !== DEFAULT_ADVERTISE_ADDRESS;
  return isAdvertised ? hostPort(advertiseAddress, securePort) : undefined;
}
