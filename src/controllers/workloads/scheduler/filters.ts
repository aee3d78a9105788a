/** Whether a pod fits a node, and why not. The order of the filters decides which reason is reported. */
import { at, objects, text, textOr, texts } from '../../../machinery/api/fields.ts';
import type { JsonObject } from '../../../machinery/api/object.ts';
import { selectsNode, tolerates, untoleratedTaints } from '../placement.ts';
import { podAffinityFilter } from './pod-affinity.ts';
import { type Filter, type Rejection, resolvable, type Snapshot, unresolvable } from './snapshot.ts';
import { spreadFilter } from './spreading.ts';
import { type Node, type PendingPod, REQUIRED, type Shape } from './summaries.ts';
import { volumeFilter } from './volume-filters.ts';

const CORDON = { key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' };
const ANY_ADDRESS = '0.0.0.0';

/** The only nodes that the required affinity allows by name; undefined if it allows any. */
export function namedNodes({ spec }: Shape): Set<string> | undefined {
  const perTerm = objects(at(spec, 'affinity', 'nodeAffinity', REQUIRED, 'nodeSelectorTerms')).map((term) =>
    objects(term.matchFields)
      .filter(({ key, operator }) => key === 'metadata.name' && operator === 'In')
      .map(({ values }) => texts(values)),
  );
  if (perTerm.length === 0 || perTerm.some((lists) => lists.length === 0)) return undefined;
  return new Set(perTerm.flatMap((lists) => lists[0]!.filter((name) => lists.every((list) => list.includes(name)))));
}

function checkNode({ features }: Snapshot, { spec }: Shape, node: Node): Rejection | undefined {
  if (node.unschedulable && !objects(spec.tolerations).some((one) => tolerates(one, CORDON, features)))
    return unresolvable('node(s) were unschedulable');
  if (untoleratedTaints(spec, node.object, ['NoSchedule', 'NoExecute'], features).length > 0)
    return unresolvable('node(s) had untolerated taint(s)');
  if (!selectsNode(spec, node.object)) return unresolvable("node(s) didn't match Pod's node affinity/selector");
  return undefined;
}

function portsCollide(a: JsonObject, b: JsonObject): boolean {
  if (a.hostPort !== b.hostPort || text(a.protocol) !== text(b.protocol)) return false;
  const addresses = [textOr(a.hostIP, ANY_ADDRESS), textOr(b.hostIP, ANY_ADDRESS)];
  return addresses[0] === addresses[1] || addresses.includes(ANY_ADDRESS);
}

function checkPorts({ hostPorts }: Shape, node: Node): Rejection | undefined {
  const isTaken = (port: JsonObject): boolean =>
    [...node.pods].some(({ shape }) => shape.hostPorts.some((other) => portsCollide(port, other)));
  return hostPorts.some(isTaken) ? resolvable("node(s) didn't have free ports for the requested pod ports") : undefined;
}

function checkResources({ requests }: Shape, node: Node): Rejection | undefined {
  const rejection = resolvable();
  if (node.pods.size >= (node.allocatable.get('pods') ?? 0)) rejection.reasons.push('Too many pods');
  for (const [name, amount] of requests) {
    const allocatable = node.allocatable.get(name) ?? 0;
    if (amount === 0 || amount <= allocatable - (node.requested.get(name) ?? 0)) continue;
    rejection.reasons.push(`Insufficient ${name}`);
    if (amount > allocatable) rejection.resolvable = false;
  }
  return rejection.reasons.length > 0 ? rejection : undefined;
}

const checkFeatures = ({ features }: Shape, node: Node): Rejection | undefined =>
  features.every((name) => node.features.includes(name))
    ? undefined
    : unresolvable("node(s) didn't match Pod's required features");

function plainFilter(snapshot: Snapshot, { shape }: PendingPod): Filter {
  const named = namedNodes(shape);
  const volumes = volumeFilter(snapshot, shape);
  const spread = spreadFilter(snapshot, shape);
  const affinity = podAffinityFilter(snapshot, shape);
  return (node) => {
    if (named?.has(node.name) === false) return unresolvable("node(s) didn't satisfy plugin(s) [NodeAffinity]");
    return (
      checkNode(snapshot, shape, node) ??
      checkPorts(shape, node) ??
      checkResources(shape, node) ??
      volumes(node) ??
      spread(node) ??
      affinity(node) ??
      checkFeatures(shape, node)
    );
  };
}

/** A pod must fit both with and without the pods of at least its priority that are nominated for the node. */
export function filterFor(snapshot: Snapshot, pod: PendingPod): Filter {
  const plain = plainFilter(snapshot, pod);
  return (node) => {
    const ahead = [...node.nominees].filter((other) => other !== pod && other.shape.priority >= pod.shape.priority);
    if (ahead.length === 0) return plain(node);
    for (const other of ahead) snapshot.add(other, node);
    const rejection = plainFilter(snapshot, pod)(node);
    for (const other of ahead) snapshot.remove(other, node);
    return rejection ?? plain(node);
  };
}

/** The text of `FailedScheduling`. */
export function describeRejections(rejections: readonly Rejection[]): string {
  const byReason = Map.groupBy(
    rejections.flatMap(({ reasons }) => reasons),
    (reason) => reason,
  );
  const counted = [...byReason].map(([reason, { length }]) => `${length} ${reason}`);
  return `0/${rejections.length} nodes are available: ${counted.sort().join(', ')}.`;
}
