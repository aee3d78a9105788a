/** What simulated pods use, computed from their annotations and their workloads' at each request. */
import { at, condition, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import { isSimulated, SIMULATE_LOAD, SIMULATE_USAGE } from '../../../machinery/meta/simulation.ts';
import type { Selector } from '../../../protocol/storage/keyspace.ts';
import { increase } from '../../../util/counts.ts';
import { builtinRow, lookUpEach, namedAs } from '../../admission/lookup.ts';
import type { RequestContext } from '../../context/context.ts';
import { reserveForTree } from '../../request/memory.ts';
import { inNamespace, nameOf } from '../../resources/change.ts';
import { isDeleting, isReady, nodeNameOf, readinessOf } from '../../resources/controlled.ts';
import { containerStatusesOf, workloadOf } from '../../resources/pod-warnings.ts';
import { AMOUNTS_RULE, type MetricName, parseAmounts } from '../../resources/simulation/usage.ts';
import { type Holder, holderOf, readShares, type Share } from './loads.ts';

export type Usage = Record<MetricName, bigint>;

/** Of a container for which nothing is given: a millicore and a mebibyte. */
const IDLE: Usage = { cpu: 1_000_000n, memory: 1n << 20n };
/** The memory is reserved after so many pods, and again each time that their number has doubled. */
const UNRESERVED_PODS = 256;

interface RunningPod {
  name: string;
  namespace: string;
  labels: Record<string, string> | undefined;
  node: string;
  /** `NAMESPACE/KIND/NAME`. */
  workload: string;
  /** Those that run, in the order of the spec, with sidecars last. */
  containers: string[];
  takesLoad: boolean;
  /** When its readiness last changed. */
  since: number;
  usage: string | undefined;
  holder: Holder;
}

export type Sample = RunningPod & { usages: Map<string, Usage> };

function runningPod(pod: KubeObject): RunningPod | undefined {
  const running = new Set(containerStatusesOf(pod).flatMap(({ name, state }) => (at(state, 'running') ? name : [])));
  const specs = ['containers', 'initContainers'].flatMap((list) => objects(at(pod, 'spec', list)));
  const containers = specs.map(({ name }) => text(name)).filter((name) => running.has(name));
  if (containers.length === 0) return undefined;
  const { namespace = '', labels, annotations } = pod.metadata;
  return {
    name: nameOf(pod),
    namespace,
    labels,
    node: nodeNameOf(pod),
    workload: inNamespace(pod, workloadOf(pod)),
    containers,
    takesLoad: isReady(pod) && !isDeleting(pod),
    since: Date.parse(text(condition(at(pod, 'status', 'conditions'), 'Ready')?.lastTransitionTime)) || 0,
    usage: annotations?.[SIMULATE_USAGE],
    holder: holderOf(pod, 'Pod', 1),
  };
}

/** Those that a metrics server could reach. */
export async function* reportingNodes(ctx: RequestContext, selector?: Selector): AsyncGenerator<KubeObject> {
  for await (const node of lookUpEach(ctx, builtinRow('v1', 'nodes'), '', selector))
    if (isSimulated(node) && readinessOf(node) !== 'Unknown') yield node;
}

/** A pod's usage and its share of the load add up. Undefined if an annotation is invalid. */
function usagesOf(pod: RunningPod, load: string | undefined, sharers: number): Map<string, Usage> | undefined {
  const [own, shared] = [parseAmounts(pod.usage), parseAmounts(load)];
  if (own === undefined || shared === undefined) return undefined;
  const shares = pod.takesLoad ? shared.map((one) => ({ ...one, units: one.units / BigInt(sharers) })) : [];
  const given = Map.groupBy([...own, ...shares], ({ container = pod.containers[0], name }) => `${container}/${name}`);
  const total = (container: string, name: MetricName): bigint =>
    given.get(`${container}/${name}`)?.reduce((sum, { units }) => sum + units, 0n) ?? IDLE[name];
  return new Map(pod.containers.map((name) => [name, { cpu: total(name, 'cpu'), memory: total(name, 'memory') }]));
}

type SharingPod = RunningPod & Share;

async function readPods(ctx: RequestContext, namespace: string, selector?: Selector): Promise<SharingPod[]> {
  const pods: RunningPod[] = [];
  let reserved = UNRESERVED_PODS;
  for await (const object of lookUpEach(ctx, builtinRow('v1', 'pods'), namespace, selector)) {
    const pod = runningPod(object);
    if (pod === undefined || pods.push(pod) < reserved) continue;
    reserved *= 2;
    // The samples and the response are about as large again.
    reserveForTree(ctx.request, [pods, pods] as unknown as JsonValue);
  }
  const shareOf = await readShares(
    ctx,
    namespace,
    pods.map(({ holder }) => holder),
  );
  return pods.map((pod) => Object.assign(pod, shareOf(pod.holder, pod.containers[0]!)));
}

/** Of the selected pods that run on simulated nodes. */
export async function readSamples(ctx: RequestContext, namespace: string, selector?: Selector): Promise<Sample[]> {
  const pods = await readPods(ctx, namespace, selector);
  if (pods.length === 0) return [];
  const named = namedAs([...new Set(pods.map(({ node }) => node))]);
  const nodes = new Set(await Array.fromAsync(reportingNodes(ctx, named), nameOf));
  // The selector may leave out pods that share a load. They are read only where no status counts them.
  const isPartial = selector !== undefined && selector.labels.length + selector.fields.length > 0;
  const needsAll = isPartial && pods.some(({ load, ready }) => load !== undefined && ready === undefined);
  const seen = new Map<string, number>();
  for (const { group, takesLoad } of needsAll ? await readPods(ctx, namespace) : pods)
    increase(seen, group, Number(takesLoad));
  return pods.flatMap((pod) => {
    if (!nodes.has(pod.node)) return [];
    // The status may be behind.
    const usages = usagesOf(pod, pod.load, Math.max(1, seen.get(pod.group) ?? 0, pod.ready ?? 0));
    if (usages !== undefined) return { ...pod, usages };
    ctx.warnings.push(`${pod.workload} has no metrics: ${SIMULATE_USAGE} and ${SIMULATE_LOAD} ${AMOUNTS_RULE}`);
    return [];
  });
}
