/** The names, markers and addresses of simulated nodes. */

import { at } from '../api/fields.ts';
import type { KubeObject } from '../api/object.ts';
import { addressText, type Cidr, parseCidr, parseLeniently } from './cidr.ts';

export const SIMULATED_LABEL = 'gunwale.dev/simulated';
/** Pod annotations. */
export const SIMULATE = 'gunwale.dev/simulate';
export const SIMULATE_DURATION = 'gunwale.dev/simulate-duration';
export const SIMULATE_CONTAINER = 'gunwale.dev/simulate-container';
export const SIMULATE_EXIT_CODE = 'gunwale.dev/simulate-exit-code';
export const SIMULATE_FAILURES = 'gunwale.dev/simulate-failures';
export const SIMULATE_USAGE = 'gunwale.dev/simulate-usage';
/** Also on a workload. */
export const SIMULATE_LOAD = 'gunwale.dev/simulate-load';

/** On a node that is not generated: the number of its address range. Its pods wait for that. */
export const SUBNET = 'gunwale.dev/simulated-subnet';
/** On a copied node: its name in the source. */
export const SOURCE_NODE = 'gunwale.dev/source-node';
/** On `kube-system`, which outlasts any node: how many of `--simulated-nodes` were copied, and so are not generated. */
export const COPIED_NODES = 'gunwale.dev/copied-nodes';

export const NODE_RESOURCES = { cpu: '32', memory: '256Gi', 'ephemeral-storage': '1Ti', pods: '250' } as const;

export const simulatedZone = (index: number): string => `simulated-${'abc'[index % 3]}`;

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
/** The pod ranges of nodes that are not generated. The first address of each is its node's. */
export const ASSIGNED_SUBNETS = { first: 1028, count: 1020 } as const;

const subnet = (family: 4 | 6, index: number): bigint => RANGES[family].address + (BigInt(index) << HOST_BITS[family]);

export const simulatedPodRange = (family: 4 | 6, node: number): string =>
  `${addressText(family, subnet(family, node))}/${family === 4 ? 24 : 64}`;

export const simulatedPodAddress = (family: 4 | 6, node: number, host: number): string =>
  addressText(family, subnet(family, node) + BigInt(host));

export const simulatedNodeAddress = (family: 4 | 6, node: number): string =>
  node >= ASSIGNED_SUBNETS.first
    ? simulatedPodAddress(family, node, 1)
    : simulatedPodAddress(family, NODE_SUBNET + Math.floor(node / 250), (node % 250) + 1);

/** Release 0.2.0 copied nodes under the names of generated ones, and those count as generated. */
export const isCopiedNode = ({ metadata }: KubeObject): boolean =>
  metadata.annotations?.[SOURCE_NODE] === metadata.name;

/** Undefined unless `--simulated-nodes` has created the node. */
export function generatedIndex(node: KubeObject): number | undefined {
  const index = simulatedIndex(node.metadata.name ?? '');
  if (index === undefined || !isSimulated(node) || isCopiedNode(node)) return undefined;
  const range = at(node, 'spec', 'podCIDR');
  return range === simulatedPodRange(4, index) || range === simulatedPodRange(6, index) ? index : undefined;
}

/** Undefined for a node whose pods are not simulated, or not yet. */
export function subnetOf(node: KubeObject): number | undefined {
  const { first, count } = ASSIGNED_SUBNETS;
  const assigned = Number(node.metadata.annotations?.[SUBNET]);
  const isValid = isSimulated(node) && Number.isInteger(assigned) && assigned >= first && assigned < first + count;
  return generatedIndex(node) ?? (isValid ? assigned : undefined);
}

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
