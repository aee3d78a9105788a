/** Whether a pod fits a node, and why not. The order of the filters decides which reason is reported. */
import { at, objects, text, textOr, texts } from '../../../machinery/api/fields.ts';
import type { JsonObject } from '../../../machinery/api/object.ts';
import { increase } from '../../../util/counts.ts';
import { spend } from '../../../util/work-meter.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { selectsNode, tolerationFinder, untoleratedTaints } from '../placement.ts';
import { TRAITS } from './placed-pods.ts';
import { podAffinityFilter } from './pod-affinity.ts';
import { type Check, type Filter, resolvable, type Snapshot, unresolvable } from './snapshot.ts';
import { spreadFilter } from './spreading.ts';
import { type Node, type PendingPod, REQUIRED, type Rejection, type Shape } from './summaries.ts';
import { volumeFilter } from './volume-filters.ts';

const CORDON = { key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' };
const ANY_ADDRESS = '0.0.0.0';

const NOT_NAMED = unresolvable("node(s) didn't satisfy plugin(s) [NodeAffinity]");
const CORDONED = unresolvable('node(s) were unschedulable');
const TAINTED = unresolvable('node(s) had untolerated taint(s)');
const NOT_SELECTED = unresolvable("node(s) didn't match Pod's node affinity/selector");
const PORT_TAKEN = resolvable("node(s) didn't have free ports for the requested pod ports");
/** Stands for the result of `checkResources`, which is needed only if no node fits. */
const NO_ROOM = resolvable();
const LACKS_FEATURES = unresolvable("node(s) didn't match Pod's required features");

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

/** Depends on nothing but the node itself. */
function nodeCheck({ features }: Snapshot, shape: Shape): Check {
  const [{ spec }, named] = [shape, namedNodes(shape)];
  return (node) => {
    if (named?.has(node.name) === false) return NOT_NAMED;
    if (node.unschedulable && !tolerationFinder(objects(spec.tolerations), features)(CORDON)) return CORDONED;
    if (untoleratedTaints(spec, node.object, ['NoSchedule', 'NoExecute'], features).length > 0) return TAINTED;
    return selectsNode(spec, node.object) ? undefined : NOT_SELECTED;
  };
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

function* portCheck({ placed }: Snapshot, { hostPorts }: Shape): Sliced<Check | undefined> {
  if (hostPorts.length === 0) return undefined;
  const collides = portCollision(hostPorts);
  const holders = yield* placed.count(
    `ports ${hostPorts.map((one) => `${portOf(one)} ${addressOf(one)}`)}`,
    [[TRAITS.hostPort, hostPorts.map(({ hostPort }) => String(hostPort))]],
    ({ shape }) => shape.hostPorts.some(collides),
  );
  return (node) => (holders.has(node) ? PORT_TAKEN : undefined);
}

/** The search for devices decides on an extended resource that a class provides and the node does not. */
function checkResources({ shape: { requests }, claims }: PendingPod, node: Node): Rejection | undefined {
  spend(20 * requests.size);
  const rejection = resolvable();
  if (node.pods.size >= (node.allocatable.get('pods') ?? 0)) rejection.reasons.push('Too many pods');
  for (const [name, amount] of requests) {
    const allocatable = node.allocatable.get(name) ?? 0;
    if (amount === 0 || amount <= allocatable - (node.requested.get(name) ?? 0)) continue;
    if (allocatable === 0 && claims?.resources.has(name)) continue;
    rejection.reasons.push(`Insufficient ${name}`);
    if (amount > allocatable) rejection.resolvable = false;
  }
  return rejection.reasons.length > 0 ? rejection : undefined;
}

function featureCheck({ features }: Shape): Check | undefined {
  if (features.length === 0) return undefined;
  return (node) => {
    spend(node.features.length);
    return features.every((name) => node.features.includes(name)) ? undefined : LACKS_FEATURES;
  };
}

/** The filters that follow resources. Each is built only once a node gets that far. */
class LaterFilters {
  /** Whether it has turned out that they pass every node. */
  isEmpty = false;
  readonly #snapshot: Snapshot;
  readonly #pod: PendingPod;
  #volumes: Filter | undefined;
  #checks: Check[] | undefined;
  #features: Check | undefined;

  constructor(snapshot: Snapshot, pod: PendingPod) {
    [this.#snapshot, this.#pod] = [snapshot, pod];
  }

  *apply(node: Node): ReturnType<Filter> {
    const [snapshot, { shape, claims }] = [this.#snapshot, this.#pod];
    yield 10;
    if (shape.claims.length + shape.disks.length > 0) {
      this.#volumes ??= yield* volumeFilter(snapshot, shape);
      const rejection = yield* this.#volumes(node);
      if (rejection !== undefined) return rejection;
    }
    if (this.#checks === undefined) {
      const all = [yield* spreadFilter(snapshot, shape), yield* podAffinityFilter(snapshot, shape)];
      this.#checks = all.filter((check) => check !== undefined);
      this.#features = featureCheck(shape);
      this.isEmpty = this.#checks.length === 0 && (this.#volumes ?? claims ?? this.#features) === undefined;
    }
    for (const check of this.#checks) {
      const rejection = check(node);
      if (rejection !== undefined) return rejection;
    }
    return (claims && (yield* claims.rejectionOn(node))) ?? this.#features?.(node);
  }
}

function* plainFilter(snapshot: Snapshot, pod: PendingPod, node: Node): ReturnType<Filter> {
  const { shape } = pod;
  yield 100 + shape.bytes;
  return (
    nodeCheck(snapshot, shape)(node) ??
    (yield* portCheck(snapshot, shape))?.(node) ??
    checkResources(pod, node) ??
    (yield* new LaterFilters(snapshot, pod).apply(node))
  );
}

/** Applies the filters as if the pods of at least this one's priority that are nominated for the node were on it. */
function* besideNominees(snapshot: Snapshot, pod: PendingPod, node: Node): ReturnType<Filter> {
  yield 3 * node.nominees.size;
  const ahead = [...node.nominees].filter((other) => other !== pod && other.shape.priority >= pod.shape.priority);
  function* beside(): ReturnType<Filter> {
    for (const other of ahead) {
      yield 0;
      snapshot.add(other, node);
    }
    return yield* plainFilter(snapshot, pod, node);
  }
  return ahead.length === 0 ? undefined : yield* snapshot.trial(node, beside());
}

/** A pod must fit both with and without the node's nominees. */
export function* rejectionOn(snapshot: Snapshot, pod: PendingPod, node: Node): ReturnType<Filter> {
  return (yield* besideNominees(snapshot, pod, node)) ?? (yield* plainFilter(snapshot, pod, node));
}

/** As {@link rejectionOn} for every node, with the results that earlier pods have left. The reasons if none fits. */
export function* fittingNodes(snapshot: Snapshot, pod: PendingPod): Sliced<Node[] | Rejections> {
  const [{ table }, { shape }] = [snapshot, pod];
  const { nodeSelector, tolerations, affinity } = shape.spec;
  const required = at(affinity, 'nodeAffinity', REQUIRED);
  const barred = yield* table.fixed(['barred', nodeSelector, required, tolerations], 60, nodeCheck(snapshot, shape));
  const room = ['room', ...shape.requests, ...(pod.claims?.resources ?? [])] as const;
  const hasRoom = yield* table.current(room, 10, (node) => !checkResources(pod, node));
  const ports = yield* portCheck(snapshot, shape);
  const later = new LaterFilters(snapshot, pod);
  const [fitting, reasons]: [Node[], Rejection[]] = [[], []];
  yield 3 * table.nodes.length;
  for (let i = 0; i < table.nodes.length; i++) {
    const node = table.nodes[i]!;
    let rejection = node.nominees.size > 0 ? yield* besideNominees(snapshot, pod, node) : undefined;
    rejection ??= barred[i] ?? ports?.(node) ?? (hasRoom[i] ? undefined : NO_ROOM);
    if (rejection === undefined && !later.isEmpty) rejection = yield* later.apply(node);
    if (rejection === undefined) fitting.push(node);
    else reasons.push(rejection);
  }
  if (fitting.length > 0) return fitting;
  const rejections = new Rejections();
  for (const [i, node] of table.nodes.entries()) {
    yield 0;
    rejections.add(node, reasons[i] === NO_ROOM ? checkResources(pod, node)! : reasons[i]!);
  }
  return rejections;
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
