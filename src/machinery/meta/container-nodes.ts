/** The nodes of `spec.nodes`, each of which is one container on a node host. */
import { at, objects, text, texts } from '../api/fields.ts';
import type { JsonObject, KubeObject } from '../api/object.ts';

export const MAX_CONTAINER_NODES = 32;
export const CONTAINER_NODE_LABEL = 'gunwale.dev/container-node';
/** Of their credentials. It has the rights of the add-ons that run in a node, such as kube-proxy. */
export const CONTAINER_NODE_GROUP = 'gunwale:container-nodes';
export const LOCAL_PROVISIONER = 'gunwale.dev/local-path';
/** Each volume is a folder below this one, on its node. */
export const VOLUME_FOLDER = '/var/lib/gunwale-volumes';

/** Of the addresses that simulated nodes give load balancers. Real nodes replace them. */
export const SIMULATED_RANGE = '198.18.';
/** Says whether the node enforces NetworkPolicies, unless its host is of 0.4.0. A node may set no label of gunwale.dev. */
export const ENFORCEMENT_LABEL = 'gunwale.node.kubernetes.io/network-policies';
export type Enforcement = 'enforced' | 'no-kernel-support' | 'old-image';

/** Why a node does not enforce NetworkPolicies, given the value of its label. */
export const whyUnenforced = (enforcement: string | undefined): string =>
  enforcement === 'no-kernel-support'
    ? "the kernel of the nodes' engine lacks nftables queues (CONFIG_NFT_QUEUE) or conntrack labels"
    : "the nodes' host or image is too old. Update the host, and build the image again";

/** `number` starts at 1. */
export const containerNodeName = (number: number): string => `gunwale-${number}`;

/** Undefined for the name of another node. */
export function containerNodeNumber(name: string): number | undefined {
  const digits = /^gunwale-([1-9]\d?)$/.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

export const isContainerNodeUser = ({ groups }: { groups: readonly string[] }): boolean =>
  groups.includes(CONTAINER_NODE_GROUP);

export const isContainerNode = ({ metadata }: KubeObject): boolean =>
  metadata.labels?.[CONTAINER_NODE_LABEL] === 'true';

export const affinityTo = (node: string): JsonObject => ({
  required: {
    nodeSelectorTerms: [{ matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node] }] }],
  },
});

/** The fields of a PersistentVolume's spec that place it on a node. */
export const localSource = (volume: string, node: string): JsonObject => ({
  local: { path: `${VOLUME_FOLDER}/${volume}` },
  nodeAffinity: affinityTo(node),
});

/** The first node that a volume's affinity names, or the empty string. */
export function nodeOfVolume(volume: KubeObject): string {
  const [term] = objects(at(volume, 'spec', 'nodeAffinity', 'required', 'nodeSelectorTerms'));
  return texts(objects(term?.matchExpressions)[0]?.values)[0] ?? '';
}

export const isLoopbackIPv4 = (address: string): boolean => /^127\.\d{1,3}\.\d{1,3}\.\d{1,3}$/.test(address);

const addressesOf = (service: KubeObject): JsonObject[] => objects(at(service, 'status', 'loadBalancer', 'ingress'));

/** Whether every address of the Service's load balancer is one that a node host could have given it. */
export const hasOnlyHostAddresses = (service: KubeObject): boolean =>
  addressesOf(service).every(({ ip, ipMode, hostname }) => isLoopbackIPv4(text(ip)) && ipMode === 'Proxy' && !hostname);

/** A Service with a class, or with an address from another controller, is left to that controller. */
export const isServedByNodes = (service: KubeObject): boolean =>
  at(service, 'spec', 'type') === 'LoadBalancer' &&
  !at(service, 'spec', 'loadBalancerClass') &&
  (hasOnlyHostAddresses(service) || addressesOf(service).every(({ ip }) => text(ip).startsWith(SIMULATED_RANGE)));
