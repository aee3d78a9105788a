/** Decides which destinations a cluster may call. Does no I/O. */
import { type Cidr, masked, parseCidr, parseLeniently } from '../../machinery/meta/cidr.ts';

export interface EgressPolicy {
  /** The cluster's uid. */
  tenant: string;
  /** Destinations allowed besides public addresses: `spec.egress.allow`. */
  allow: readonly string[];
}

export interface Destination {
  /** A name, or an IP address without brackets. */
  host: string;
  port: number;
}

interface Rule {
  /** A range, a name or `*.domain`. */
  hosts: Cidr | string;
  port: number | undefined;
}

const rangesOf = (texts: readonly string[]): Cidr[] => texts.flatMap((text) => parseCidr(text) ?? []);

/** IPv6 outside 2000::/3 includes the mapped and NAT64 forms of IPv4 addresses. */
const GLOBAL = rangesOf(['0.0.0.0/0', '2000::/3']);
const NOT_PUBLIC = rangesOf([
  '0.0.0.0/8',
  '10.0.0.0/8',
  '100.64.0.0/10', // Carrier-grade NAT and overlay networks
  '127.0.0.0/8',
  '168.63.129.16/32', // Azure's host services
  '169.254.0.0/16',
  '172.16.0.0/12',
  '192.0.0.0/24',
  '192.0.2.0/24',
  '192.88.99.0/24',
  '192.168.0.0/16',
  '198.18.0.0/15',
  '198.51.100.0/24',
  '203.0.113.0/24',
  '224.0.0.0/3', // Multicast, reserved and broadcast
  '2001::/23', // Includes Teredo
  '2001:db8::/32',
  '2002::/16', // 6to4
  '3fff::/20',
]);

/** The last label starts with a letter, because resolvers read `0x7f.1` as an address. */
const NAME = /^(\*\.)?([a-z0-9][\w-]{0,62}\.)*[a-z][\w-]{0,62}$/;
const MAX_NAME_LENGTH = 253;

const contains = (range: Cidr, { family, address }: Cidr): boolean =>
  range.family === family && masked({ ...range, address }) === masked(range);

const normalName = (name: string): string => name.toLowerCase().replace(/\.$/, '');

function parseRule(text: string): Rule | undefined {
  const [, host = text, digits] = /^\[(.*)\](?::(\d+))?$/.exec(text) ?? /^([^:]*):(\d+)$/.exec(text) ?? [];
  const port = digits === undefined ? undefined : Number(digits);
  if (host.length > MAX_NAME_LENGTH || (port !== undefined && (port < 1 || port > 65_535))) return undefined;
  const range = parseCidr(host) ?? parseLeniently(host);
  if (range) return range.padded || masked(range) !== range.address ? undefined : { hosts: range, port };
  return NAME.test(normalName(host)) ? { hosts: normalName(host), port } : undefined;
}

export const isDestinationRule = (text: string): boolean => parseRule(text) !== undefined;

function rulesFor({ allow }: EgressPolicy, port: number): Rule['hosts'][] {
  const rules = allow.flatMap((text) => parseRule(text) ?? []);
  return rules.filter((rule) => (rule.port ?? port) === port).map(({ hosts }) => hosts);
}

/** Whether a rule names the host, which is then allowed whatever it resolves to. */
export function allowsName(policy: EgressPolicy, { host, port }: Destination): boolean {
  const name = normalName(host);
  const matches = (rule: string): boolean => (rule.startsWith('*.') ? name.endsWith(rule.slice(1)) : name === rule);
  return NAME.test(name) && rulesFor(policy, port).some((rule) => typeof rule === 'string' && matches(rule));
}

/** Whether the host is an IP address that is public or in a rule. `ownNetworks` are CIDRs that never count as public. */
export function allowsAddress(
  policy: EgressPolicy,
  { host, port }: Destination,
  ownNetworks: readonly string[] = [],
): boolean {
  const address = parseLeniently(host);
  if (address === undefined || address.padded) return false;
  const isIn = (ranges: Rule['hosts'][]): boolean =>
    ranges.some((range) => typeof range !== 'string' && contains(range, address));
  return isIn(rulesFor(policy, port)) || (isIn(GLOBAL) && !isIn(NOT_PUBLIC) && !isIn(rangesOf(ownNetworks)));
}

export function destinationOf({ hostname, port, protocol }: URL): Destination {
  return { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port || (protocol === 'https:' ? 443 : 80)) };
}

/** Leaves out what a name resolved to, which would disclose the operator's network. */
export const denialOf = ({ host, port }: Destination): string =>
  `egress to ${host.includes(':') ? `[${host}]` : host}:${port} is denied: it has no public address and is not in the cluster's spec.egress.allow`;
