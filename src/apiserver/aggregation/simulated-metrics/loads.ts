/** Which load a simulated pod takes a share of, and with which other pods. */
import { at, int } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { SIMULATE_LOAD } from '../../../machinery/meta/simulation.ts';
import { builtinRow, lookUpEach, namedAs } from '../../admission/lookup.ts';
import type { RequestContext } from '../../context/context.ts';
import { controllerOf } from '../../resources/controlled.ts';
import { LOADED_KINDS } from '../../resources/simulation/usage.ts';

const BUILT_IN: readonly Resource[] = [...LOADED_KINDS.values(), ['batch/v1', 'jobs'] as const].map(
  ([groupVersion, resource]) => builtinRow(groupVersion, resource),
);
/** The kinds of which a workload has one for each revision. */
const REVISIONS: readonly string[] = ['ReplicaSet', 'ReplicationController'];

type Reference = Record<'apiVersion' | 'kind' | 'name' | 'uid', string>;

/** A pod or a workload. */
export interface Holder {
  id: string;
  kind: string;
  load: string | undefined;
  controller: Reference | undefined;
  /** Its ready pods. Undefined if no status can be relied on for them. */
  ready: number | undefined;
}

export function holderOf(object: KubeObject, kind: string, ready: number | undefined): Holder {
  const { namespace, uid, annotations } = object.metadata;
  const owner = controllerOf(object);
  return {
    id: `${namespace}/${uid}`,
    kind,
    load: kind === 'Job' ? undefined : annotations?.[SIMULATE_LOAD],
    // A reference holds only within its namespace.
    controller: owner && {
      apiVersion: owner.apiVersion,
      kind: owner.kind,
      name: owner.name,
      uid: `${namespace}/${owner.uid}`,
    },
    ready,
  };
}

function rowOf(ctx: RequestContext, { apiVersion, kind }: Reference): Resource | undefined {
  const rows = [...BUILT_IN, ...(ctx.policy.bundle.resources.get(apiVersion)?.values() ?? [])];
  return rows.find((row) => row.groupVersion === apiVersion && row.kind === kind && row.namespaced);
}

/** By id. */
async function readControllers(
  ctx: RequestContext,
  namespace: string,
  holders: readonly Holder[],
): Promise<Map<string, Holder>> {
  const found = new Map<string, Holder>();
  const references = new Map(holders.flatMap(({ controller }) => (controller ? [[controller.uid, controller]] : [])));
  for (const [row, group] of Map.groupBy(references.values(), (reference) => rowOf(ctx, reference))) {
    if (row === undefined) continue;
    for await (const object of lookUpEach(ctx, row, namespace, namedAs([...new Set(group.map(({ name }) => name))]))) {
      const ready = int(at(object, 'status', 'readyReplicas') ?? at(object, 'status', 'numberReady'));
      const isCustom = row.custom !== undefined;
      const holder = holderOf(object, isCustom ? '' : row.kind, isCustom || row.kind === 'Job' ? undefined : ready);
      found.set(holder.id, holder);
    }
  }
  return found;
}

export interface Share extends Pick<Holder, 'load' | 'ready'> {
  /** The same for the pods that share the load. */
  group: string;
}

/** The function gives the share of one of these pods, given the name of its first container. */
export async function readShares(
  ctx: RequestContext,
  namespace: string,
  pods: readonly Holder[],
): Promise<(pod: Holder, container: string) => Share> {
  const owners = await readControllers(ctx, namespace, pods);
  const revisions = [...owners.values()].filter(({ kind }) => REVISIONS.includes(kind));
  const parents = await readControllers(ctx, namespace, revisions);
  return (pod, container) => {
    if (pod.controller === undefined) return { group: pod.id, load: pod.load, ready: pod.ready };
    const owner = owners.get(pod.controller.uid);
    if (owner === undefined) return { group: pod.controller.uid, load: pod.load, ready: undefined };
    const parent = REVISIONS.includes(owner.kind) ? parents.get(owner.controller?.uid ?? '') : undefined;
    // A ReplicaSet keeps its copy of an annotation that its Deployment has lost.
    const workload = parent?.kind === 'Deployment' ? parent : owner;
    const load = parent?.load ?? workload.load ?? pod.load;
    if (workload.controller === undefined) return { group: workload.id, load, ready: workload.ready };
    // An operator's workloads are versions of one, such as stable and canary, only if they are alike.
    const alike = [workload.controller.uid, workload.kind, load, REVISIONS.includes(workload.kind) ? '' : container];
    return { group: JSON.stringify(alike), load, ready: undefined };
  };
}
