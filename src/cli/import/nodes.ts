/** The source's nodes become simulated ones, and their pods stay as they are. */

import { builtinRow } from '../../apiserver/admission/lookup.ts';
import { nameOf } from '../../apiserver/resources/change.ts';
import {
  controllerOf,
  isDeleting,
  isReady,
  isTerminal,
  nodeNameOf,
  phaseOf,
  readinessOf,
} from '../../apiserver/resources/controlled.ts';
import { containerStatusesOf } from '../../apiserver/resources/pod-warnings.ts';
import { at, int, mapOf, size, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { podResources } from '../../machinery/api/pod-resources.ts';
import { builtins, type Resource } from '../../machinery/api/resource.ts';
import { addInto, growth, listOf, type ResourceList } from '../../machinery/api/resource-lists.ts';
import { COPIED_NODES, SIMULATE, SIMULATED_LABEL, SOURCE_NODE } from '../../machinery/meta/simulation.ts';
import { type IsGone, PLACEMENT_RULES } from '../../management/snapshots/real-nodes.ts';
import { ownValue } from '../../util/own.ts';
import { labelOf, type Notes } from './notes.ts';
import type { Staging } from './staging.ts';

export const NODES: Resource = builtinRow('v1', 'nodes');
export const PODS: Resource = builtinRow('v1', 'pods');
const STARTING: readonly string[] = ['', 'ContainerCreating', 'PodInitializing'];
/** A pod that has been starting for longer counts as stuck. */
const START_MS = 300_000;

const annotated = (object: KubeObject, key: string, value: string): KubeObject => ({
  ...object,
  metadata: { ...object.metadata, annotations: { ...object.metadata.annotations, [key]: value } },
});

export function asSimulated(node: KubeObject): KubeObject {
  const { volumesAttached: _attached, volumesInUse: _inUse, ...status } = mapOf(node.status);
  const metadata = { ...node.metadata, labels: { ...node.metadata.labels, [SIMULATED_LABEL]: 'true' } };
  return annotated({ ...node, metadata, status }, SOURCE_NODE, nameOf(node));
}

export const isPlaced = (pod: KubeObject): boolean => nodeNameOf(pod) !== '' && !isTerminal(pod);

/** A pod with a negative priority only holds room for others, which preempt it. */
export function addRequests(byNode: Map<string, ResourceList>, pod: KubeObject): void {
  if (!isPlaced(pod) || int(at(pod, 'spec', 'priority')) < 0) return;
  const { requests } = podResources(mapOf(pod.spec), { whole: true, status: mapOf(pod.status) });
  byNode.set(nodeNameOf(pod), addInto(byNode.get(nodeNameOf(pod)) ?? {}, { ...requests, pods: '1' }));
}

export function subtractOmitted(staging: Staging, omitted: ReadonlyMap<string, ResourceList>, notes: Notes): void {
  staging.rewrite(NODES, (node) => {
    const taken = omitted.get(nameOf(node));
    if (taken === undefined) return node;
    notes.add("Changed: the requests of other namespaces' pods are subtracted from allocatable", labelOf(node));
    const before = listOf(at(node, 'status', 'allocatable'));
    const left = growth(before, taken);
    const allocatable = Object.fromEntries(Object.keys(before).map((name) => [name, ownValue(left, name) ?? '0']));
    return { ...node, status: { ...mapOf(node.status), allocatable } };
  });
}

/** Those with copied pods come first. */
export function nodeNames(staging: Staging): string[] {
  const hosts = new Set(staging.objects(PODS).filter(isPlaced).map(nodeNameOf));
  return [...staging.objects(NODES).map(nameOf)].sort((a, b) => Number(hosts.has(b)) - Number(hosts.has(a)));
}

/** Leaves the other nodes out. Their pods are scheduled again. */
export function keepNodes(staging: Staging, names: ReadonlySet<string>, notes: Notes): void {
  const isGone: IsGone = (node) => text(node) !== '' && !names.has(text(node));
  const resources = [...builtins.values()].flatMap((rows) => [...rows.values()]);
  for (const [kind, rule] of PLACEMENT_RULES)
    staging.rewrite(
      resources.find((one) => one.kind === kind && one.storage?.apiVersion === one.groupVersion)!,
      (object) => {
        const moved = rule(object, isGone);
        if (kind !== 'Pod' || moved === object) return moved;
        notes.add(
          moved
            ? 'Changed: pods whose nodes were not copied are scheduled again'
            : 'Not copied: pods that belong to nodes that were not copied',
          labelOf(object),
        );
        return moved;
      },
    );
  staging.rewrite(builtinRow('v1', 'namespaces'), (namespace) =>
    nameOf(namespace) === 'kube-system' ? annotated(namespace, COPIED_NODES, String(names.size)) : namespace,
  );
}

function isStuck(pod: KubeObject, now: number): boolean {
  if (readinessOf(pod) !== 'False') return false;
  const statuses = containerStatusesOf(pod);
  if (statuses.some(({ state }) => !STARTING.includes(text(at(state, 'waiting', 'reason'))))) return true;
  // A crash loop often shows the last exit, and not the back-off.
  const hasCrashed = statuses.some(({ state }) => int(at(state, 'terminated', 'exitCode')) !== 0);
  if (hasCrashed && at(pod, 'spec', 'restartPolicy') !== 'Never') return true;
  if (phaseOf(pod) !== 'Running') return now - Date.parse(text(at(pod, 'status', 'startTime'))) > START_MS;
  const awaitsGate = size(at(pod, 'spec', 'readinessGates')) > 0 && statuses.every(({ ready }) => ready);
  return !awaitsGate && controllerOf(pod)?.kind !== 'Job';
}

/** A simulated kubelet would make every pod Ready, and finish those that do not restart. */
export function keepPodStates(staging: Staging, notes: Notes, now: number): void {
  staging.rewrite(PODS, (pod) => {
    if (!isPlaced(pod) || isDeleting(pod) || pod.metadata.annotations?.[SIMULATE] !== undefined) return pod;
    if (isStuck(pod, now)) {
      notes.add(`Not ready in the source, and kept so until deleted (${SIMULATE}: keep)`, labelOf(pod));
      return annotated(pod, SIMULATE, 'keep');
    }
    const wouldFinish =
      isReady(pod) && at(pod, 'spec', 'restartPolicy') !== 'Always' && controllerOf(pod)?.kind !== 'Job';
    return wouldFinish ? annotated(pod, SIMULATE, 'run') : pod;
  });
}
