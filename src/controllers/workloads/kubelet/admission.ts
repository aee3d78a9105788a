/** Whether a kubelet would accept a pod, or its resize, on this node. */
import type { Config } from '../../../apiserver/config/index.ts';
import type { Problem } from '../../../apiserver/resources/pod-warnings.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { at, condition, int, mapOf, objects, texts } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { qosClass } from '../../../machinery/api/qos.ts';
import { isCopiedNode } from '../../../machinery/meta/simulation.ts';
import { increase } from '../../../util/counts.ts';
import { conditionsOf } from '../nodes/objects.ts';
import { selectsNode, tolerationFinder, untoleratedTaints } from '../placement.ts';
import { portCollision } from '../scheduler/filters.ts';
import { amountsOf, featuresOf } from '../scheduler/summaries.ts';
import { CRITICAL_PRIORITY, type Demand, demandOf, type Resident, summarizeResident } from './residents.ts';

const OS = 'kubernetes.io/os';
const PRESSURES = ['MemoryPressure', 'DiskPressure', 'PIDPressure'];
const MEMORY_TAINT = { key: 'node.kubernetes.io/memory-pressure', effect: 'NoSchedule' };
const FIRST_RESOURCES = ['pods', 'cpu', 'memory', 'ephemeral-storage'];

export type Admission =
  | { type: 'admit'; victims: Resident[] }
  | { type: 'reject'; problem: Problem }
  /** It depends on pods that came earlier and are still undecided. */
  | { type: 'wait' };

const priorityOf = (pod: KubeObject): number => int(at(pod, 'spec', 'priority'));
const predicate = (reason: string, cause: string): Problem => ({
  reason,
  message: `Predicate ${reason} failed: ${cause}`,
});

function pressureProblem(pod: KubeObject, node: KubeObject, config: Config): Problem | undefined {
  const found = PRESSURES.filter((type) => condition(conditionsOf(node), type)?.status === 'True').join(' ');
  if (found === '' || priorityOf(pod) >= CRITICAL_PRIORITY) return undefined;
  const toleratesMemory =
    qosClass(pod, config) !== 'BestEffort' ||
    tolerationFinder(objects(at(pod, 'spec', 'tolerations')), config)(MEMORY_TAINT);
  return found === 'MemoryPressure' && toleratesMemory
    ? undefined
    : { reason: 'Evicted', message: `The node had condition: [${found}]. ` };
}

function platformProblem(pod: KubeObject, node: KubeObject): Problem | undefined {
  const os = node.metadata.labels?.[OS] ?? 'linux';
  if ((pod.metadata.labels?.[OS] ?? os) !== os)
    return {
      reason: 'PodOSSelectorNodeLabelDoesNotMatch',
      message: `Failed to admit pod as the \`${OS}\` label doesn't match node label`,
    };
  if ((at(pod, 'spec', 'os', 'name') ?? os) !== os)
    return { reason: 'PodOSNotSupported', message: "Failed to admit pod as the OS field doesn't match node OS" };
  const supportsStrictGroups = at(node, 'status', 'features', 'supplementalGroupsPolicy') ?? !isCopiedNode(node);
  if (at(pod, 'spec', 'securityContext', 'supplementalGroupsPolicy') !== 'Strict' || supportsStrictGroups)
    return undefined;
  return {
    reason: 'SupplementalGroupsPolicyNotSupported',
    message: 'SupplementalGroupsPolicy=Strict is not supported in this node',
  };
}

function usageOf(residents: readonly Resident[]): Map<string, number> {
  const used = new Map<string, number>();
  for (const { demand } of residents) for (const [name, amount] of demand?.requests ?? []) increase(used, name, amount);
  return used;
}

type Shortage = Problem & { resource: string; missing: number };

/** A kubelet ignores an extended resource that its node does not have. */
function shortages({ requests }: Demand, node: KubeObject, residents: readonly Resident[]): Shortage[] {
  const [allocatable, usage, wanted] = [
    amountsOf(mapOf(at(node, 'status', 'allocatable'))),
    usageOf(residents),
    new Map(requests),
  ];
  return [...new Set([...FIRST_RESOURCES, ...wanted.keys()])].flatMap((resource) => {
    const [requested, used] = [wanted.get(resource) ?? 0, usage.get(resource) ?? 0];
    const capacity = allocatable.get(resource) ?? (resource.includes('/') ? Infinity : 0);
    if (requested === 0 || requested + used <= capacity) return [];
    const message = `Node didn't have enough resource: ${resource}, requested: ${requested}, used: ${used}, capacity: ${capacity}`;
    return { reason: `OutOf${resource}`, message, resource, missing: requested + used - capacity };
  });
}

function portProblem({ hostPorts }: Demand, residents: readonly Resident[]): Problem | undefined {
  const collides = portCollision(hostPorts);
  const isTaken = hostPorts.length > 0 && residents.some(({ demand }) => demand?.hostPorts.some(collides));
  return isTaken ? predicate('NodePorts', "node(s) didn't have free ports for the requested pod ports") : undefined;
}

function placementProblem(
  pod: KubeObject,
  node: KubeObject,
  ports: Problem | undefined,
  config: Config,
): Problem | undefined {
  const spec = mapOf(pod.spec);
  if (!selectsNode(spec, node)) return predicate('NodeAffinity', "node(s) didn't match Pod's node affinity/selector");
  if (ports !== undefined) return ports;
  if (untoleratedTaints(spec, node, ['NoExecute'], config).length > 0)
    return predicate('TaintToleration', "node(s) had taints that the pod didn't tolerate");
  const declared = texts(at(node, 'status', 'declaredFeatures'));
  const missing = featuresOf(spec).filter((name) => !declared.includes(name));
  if (missing.length === 0 || !isEnabled(config, 'NodeDeclaredFeatures')) return undefined;
  return {
    reason: 'PodFeatureUnsupported',
    message: `Pod requires node features that are not available: ${missing.join(', ')}`,
  };
}

/** A critical pod takes the room of others, the least important first. */
function preempt(pod: KubeObject, lacking: readonly Shortage[], residents: readonly Resident[]): Admission {
  const missing = new Map(lacking.map((one) => [one.resource, one.missing]));
  const victims: Resident[] = [];
  for (const one of residents
    .filter(({ priority }) => priority! < priorityOf(pod))
    .sort((a, b) => a.priority! - b.priority!)) {
    const useful = one.demand!.requests.filter(([name, amount]) => amount > 0 && (missing.get(name) ?? 0) > 0);
    if (useful.length > 0) victims.push(one);
    for (const [name, amount] of useful) increase(missing, name, -amount);
  }
  const rest = [...missing]
    .filter(([, amount]) => amount > 0)
    .map(([name, amount]) => `(res: ${name}, q: ${amount}), `);
  if (rest.length === 0) return { type: 'admit', victims };
  const cause = `preemption: error finding a set of pods to preempt: no set of running pods found to reclaim resources: [${rest.join('')}]`;
  return {
    type: 'reject',
    problem: {
      reason: 'UnexpectedAdmissionError',
      message: `Unexpected error while attempting to recover from admission failure: ${cause}`,
    },
  };
}

const admittedAmong = (residents: readonly Resident[]): Resident[] =>
  residents.filter(({ demand, turn }) => demand !== undefined && turn === undefined);

/** Pods are handled side by side, so each leaves room for those that were written before it. */
export function admit(pod: KubeObject, node: KubeObject, residents: readonly Resident[], config: Config): Admission {
  const [demand, admitted] = [demandOf(pod), admittedAmong(residents)];
  const lacking = shortages(demand, node, admitted);
  const problem =
    pressureProblem(pod, node, config) ??
    platformProblem(pod, node) ??
    (priorityOf(pod) < CRITICAL_PRIORITY ? lacking[0] : undefined) ??
    placementProblem(pod, node, portProblem(demand, admitted), config);
  if (problem !== undefined) return { type: 'reject', problem };
  const ahead = residents.filter(({ turn = Infinity }) => turn < Number(pod.metadata.resourceVersion));
  if (ahead.length > 0 && (shortages(demand, node, [...admitted, ...ahead])[0] ?? portProblem(demand, ahead)))
    return { type: 'wait' };
  return lacking.length > 0 ? preempt(pod, lacking, admitted) : { type: 'admit', victims: [] };
}

/** Resizes and new pods are handled side by side, so each leaves room for those that were written before it and fit. */
export function resizeProblem(pod: KubeObject, node: KubeObject, residents: readonly Resident[]): Problem | undefined {
  const turnOf = ({ turn, resize }: Resident): number => turn ?? resize?.turn ?? Infinity;
  const holders = new Map(admittedAmong(residents).map((one) => [one.id, one]));
  const own = summarizeResident(pod);
  for (const earlier of residents
    .filter((one) => turnOf(one) < Number(pod.metadata.resourceVersion))
    .sort((a, b) => turnOf(a) - turnOf(b))) {
    const demand = earlier.resize?.demand ?? earlier.demand!;
    const others = [own, ...holders.values()].filter(({ id }) => id !== earlier.id);
    if (shortages(demand, node, others).length === 0) holders.set(earlier.id, { ...earlier, demand });
  }
  const demand = demandOf(pod);
  const [shortage] = shortages(demand, node, [...holders.values()]);
  return (
    shortage && {
      reason: shortages(demand, node, []).length > 0 ? 'Infeasible' : 'Deferred',
      message: shortage.message,
    }
  );
}
