/** Whether a pod fits a node, and why not. The order of the filters decides which reason is reported. */
import { at, objects, text, textOr, texts } from '../../../machinery/api/fields.ts';
import type { JsonObject } from '../../../machinery/api/object.ts';
import { spend } from '../../../util/work-meter.ts';
import { findSliced } from '../../runtime/step-meter.ts';
import { selectsNode, tolerationFinder, untoleratedTaints } from '../placement.ts';
import { podAffinityFilter } from './pod-affinity.ts';
import {
  type Check,
  type Filter,
  increase,
  type Rejection,
  resolvable,
  type Snapshot,
  unresolvable,
} from './snapshot.ts';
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
  if (node.unschedulable && !tolerationFinder(objects(spec.tolerations), features)(CORDON))
    return unresolvable('node(s) were unschedulable');
  if (untoleratedTaints(spec, node.object, ['NoSchedule', 'NoExecute'], features).length > 0)
    return unresolvable('node(s) had untolerated taint(s)');
  if (!selectsNode(spec, node.object)) return unresolvable("node(s) didn't match Pod's node affinity/selector");
  return undefined;
}

const portOf = ({ hostPort, protocol }: JsonObject): string => `${hostPort} ${text(protocol)}`;
const addressOf = ({ hostIP }: JsonObject): string => textOr(hostIP, ANY_ADDRESS);

export function portCollision(hostPorts: readonly JsonObject[]): (other: JsonObject) => boolean {
  const wanted = new Map([...Map.groupBy(hostPorts, portOf)].map(([port, all]) => [port, new Set(all.map(addressOf))]));
  return (other) => {
    spend(20);
    const [own, address] = [wanted.get(portOf(other)), addressOf(other)];
    return own !== undefined && (address === ANY_ADDRESS || own.has(ANY_ADDRESS) || own.has(address));
  };
}

function portFilter({ hostPorts }: Shape): Filter {
  const collides = portCollision(hostPorts);
  return function* ({ pods }) {
    const holder = yield* findSliced(pods, ({ shape }) => shape.hostPorts.some(collides));
    return holder ? resolvable("node(s) didn't have free ports for the requested pod ports") : undefined;
  };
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

/** A pod's filters. Each is built only once a node gets that far. */
interface Filters {
  named: Set<string> | undefined;
  ports?: Filter;
  volumes?: Filter;
  spread?: Check;
  affinity?: Check;
}

function* applyFilters(snapshot: Snapshot, shape: Shape, own: Filters, node: Node): ReturnType<Filter> {
  yield 100 + 20 * shape.requests.size + node.features.length;
  if (own.named?.has(node.name) === false) return unresolvable("node(s) didn't satisfy plugin(s) [NodeAffinity]");
  let rejection = checkNode(snapshot, shape, node);
  if (rejection === undefined && shape.hostPorts.length > 0) {
    own.ports ??= portFilter(shape);
    rejection = yield* own.ports(node);
  }
  rejection ??= checkResources(shape, node);
  if (rejection === undefined && shape.claims.length + shape.disks.length > 0) {
    own.volumes ??= yield* volumeFilter(snapshot, shape);
    rejection = yield* own.volumes(node);
  }
  if (rejection !== undefined) return rejection;
  own.spread ??= yield* spreadFilter(snapshot, shape);
  own.affinity ??= yield* podAffinityFilter(snapshot, shape);
  return own.spread(node) ?? own.affinity(node) ?? checkFeatures(shape, node);
}

function plainFilter(snapshot: Snapshot, { shape }: PendingPod): Filter {
  spend(shape.bytes);
  const own: Filters = { named: namedNodes(shape) };
  return (node) => applyFilters(snapshot, shape, own, node);
}

/** A pod must fit both with and without the pods of at least its priority that are nominated for the node. */
export function filterFor(snapshot: Snapshot, pod: PendingPod): Filter {
  const plain = plainFilter(snapshot, pod);
  function* beside(ahead: readonly PendingPod[], node: Node): ReturnType<Filter> {
    for (const other of ahead) {
      yield 0;
      snapshot.add(other, node);
    }
    return yield* plainFilter(snapshot, pod)(node);
  }
  function* bothWays(ahead: readonly PendingPod[], node: Node): ReturnType<Filter> {
    return (yield* snapshot.trial(node, beside(ahead, node))) ?? (yield* plain(node));
  }
  return (node) => {
    spend(3 * node.nominees.size);
    const ahead = [...node.nominees].filter((other) => other !== pod && other.shape.priority >= pod.shape.priority);
    return ahead.length === 0 ? plain(node) : bothWays(ahead, node);
  };
}

/** Why nodes were rejected. */
export class Rejections {
  /** Whether removing pods could help. */
  readonly nodes = new Map<Node, boolean>();
  readonly #reasons = new Map<string, number>();

  add(node: Node, { reasons, resolvable }: Rejection): void {
    spend(20 * reasons.length);
    this.nodes.set(node, resolvable);
    for (const reason of reasons) increase(this.#reasons, reason, 1);
  }

  /** The text of `FailedScheduling`. */
  get message(): string {
    const counted = [...this.#reasons].map(([reason, count]) => `${count} ${reason}`);
    return `0/${this.nodes.size} nodes are available: ${counted.sort().join(', ')}.`;
  }
}
