/** The names and addresses of `--simulated-nodes`. */

import type { KubeObject } from '../api/object.ts';
import { addressText, type Cidr, parseCidr, parseLeniently } from './cidr.ts';

export const SIMULATED_LABEL = 'gunwale.dev/simulated';
/** Pod annotations. */
export const SIMULATE = 'gunwale.dev/simulate';
export const SIMULATE_DURATION = 'gunwale.dev/simulate-duration';

export const isSimulated = ({ metadata }: KubeObject): boolean => metadata.labels?.[SIMULATED_LABEL] === 'true';

export const simulatedName = (index: number): string => `simulated-${index}`;

/** Undefined for a name that `--simulated-nodes` does not give. */
export function simulatedIndex(name: string): number | undefined {
  const [, digits] = /^simulated-(0|[1-9]\d{0,2})$/.exec(name) ?? [];
  return digits === undefined ? undefined : Number(digits);
}

/** Reserved (RFC 1112) and benchmarking (RFC 5180) addresses, which no network routes. */
const RANGES = { 4: parseCidr('244.0.0.0/13')!, 6: parseCidr('2001:2::/48')! };
/** Some real networks use this benchmarking range, so it counts only while nodes are simulated. */
const LOAD_BALANCERS = parseCidr('198.18.0.0/16')!;
const HOST_BITS = { 4: 8n, 6: 64n };
/** The nodes' own addresses follow the pod ranges. */
const NODE_SUBNET = 1024;

const subnet = (family: 4 | 6, index: number): bigint => RANGES[family].address + (BigInt(index) << HOST_BITS[family]);

export const simulatedPodRange = (family: 4 | 6, node: number): string =>
  `${addressText(family, subnet(family, node))}/${family === 4 ? 24 : 64}`;

export const simulatedPodAddress = (family: 4 | 6, node: number, host: number): string =>
  addressText(family, subnet(family, node) + BigInt(host));

export const simulatedNodeAddress = (family: 4 | 6, node: number): string =>
  simulatedPodAddress(family, NODE_SUBNET + Math.floor(node / 250), (node % 250) + 1);

/** Whether a host must not be dialled. */
export function isSimulatedAddress(host: string, simulatedNodes = 0): boolean {
  const parsed = parseLeniently(host.replace(/^\[|\]$/g, ''));
  if (parsed === undefined) return false;
  const [family, address] = parsed.mapped ? [4, parsed.address & 0xffffffffn] : [parsed.family, parsed.address];
  const contains = (range: Cidr): boolean =>
    range.family === family && (address ^ range.address) >> BigInt((family === 4 ? 32 : 128) - range.length) === 0n;
  return contains(RANGES[4]) || contains(RANGES[6]) || (simulatedNodes > 0 && contains(LOAD_BALANCERS));
}

/** Begins the line that cluster `default` logs when a simulated webhook rejects a request. The webhook's name follows. */
export const SIMULATED_WEBHOOK_LOG = 'simulated webhook';
