/** The pods of a simulated node, as far as admission and addresses depend on them. */

import { inNamespace } from '../../../apiserver/resources/change.ts';
import { controllerOf, isTerminal, nodeNameOf, phaseOf } from '../../../apiserver/resources/controlled.ts';
import { containerStatusesOf } from '../../../apiserver/resources/pod-warnings.ts';
import { at, int, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { hasPodLevelResources, podResources } from '../../../machinery/api/pod-resources.ts';
import { firstByKey } from '../../../util/lists.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { readView } from '../../runtime/views.ts';
import { pods } from '../pods.ts';
import { amountsOf, hostPortsOf } from '../scheduler/summaries.ts';
import { isResizing } from './resize.ts';

/** Of `system-cluster-critical`. */
export const CRITICAL_PRIORITY = 2_000_000_000;

export interface Demand {
  /** CPU in millicores, the rest in whole units. */
  requests: [resource: string, amount: number][];
  hostPorts: JsonObject[];
}

export interface Resident {
  /** `NAMESPACE/NAME`. */
  id: string;
  addresses: string[];
  /** Absent once it has finished. */
  demand?: Demand;
  priority?: number;
  /** Its resourceVersion, while it waits for admission. */
  turn?: number;
  /** The uid of its controller, while it waits. */
  owner?: string | undefined;
  /** What it asks for instead, and its resourceVersion, while a resize is not carried out. */
  resize?: { demand: Demand; turn: number };
}

export const isAdmitted = (pod: KubeObject): boolean =>
  at(pod, 'status', 'startTime') !== undefined || phaseOf(pod) === 'Running';

export const addressesOf = (pod: KubeObject): string[] =>
  objects(at(pod, 'status', 'podIPs')).map(({ ip }) => text(ip));

export function demandOf(pod: KubeObject): Demand {
  const spec = mapOf(pod.spec);
  const requests = amountsOf(podResources(spec, { whole: true }).requests);
  // A ResourceClaim provides these, and not the node.
  for (const { resourceName } of objects(at(pod, 'status', 'extendedResourceClaimStatus', 'requestMappings')))
    requests.delete(String(resourceName));
  return {
    requests: [['pods', 1], ...requests],
    hostPorts: hostPortsOf(spec),
  };
}

/** A resize takes room only once it is admitted. */
function asAllocated(pod: KubeObject): KubeObject {
  const statuses = firstByKey(containerStatusesOf(pod), ({ name }) => name);
  const allocated = (list: string): JsonObject[] =>
    objects(at(pod, 'spec', list)).map((one) => {
      const requests = statuses.get(one.name)?.allocatedResources;
      return requests === undefined ? one : { ...one, resources: { requests } };
    });
  const [spec, whole] = [mapOf(pod.spec), at(pod, 'status', 'allocatedResources')];
  // It includes the overhead.
  const own = hasPodLevelResources(spec) && whole !== undefined && { resources: { requests: whole }, overhead: {} };
  return {
    ...pod,
    spec: { ...spec, containers: allocated('containers'), initContainers: allocated('initContainers'), ...own },
  };
}

export function summarizeResident(pod: KubeObject): Resident {
  const resident = { id: inNamespace(pod), addresses: addressesOf(pod) };
  if (isTerminal(pod)) return resident;
  const turn = Number(pod.metadata.resourceVersion);
  return {
    ...resident,
    demand: demandOf(asAllocated(pod)),
    priority: int(at(pod, 'spec', 'priority')),
    ...(!isAdmitted(pod) && { turn, owner: controllerOf(pod)?.uid }),
    ...(isAdmitted(pod) && isResizing(pod) && { resize: { demand: demandOf(pod), turn } }),
  };
}

/** The other pods on this pod's node. */
export async function readResidents(cluster: ControllerClient, pod: KubeObject): Promise<Resident[]> {
  const view = await readView(cluster, {
    name: 'residents',
    resource: pods,
    filter: { term: `node:${nodeNameOf(pod)}` },
    summarize: summarizeResident,
  });
  const own = inNamespace(pod);
  return [...view.values()].filter(({ id }) => id !== own);
}

/** The numbers from 2 to 254 whose addresses are free. Those that finished pods still show come last. */
export function* freeHosts(residents: readonly Resident[], addressesAt: (host: number) => string[]): Generator<number> {
  const [taken, released] = [new Set<string>(), new Set<string>()];
  for (const { addresses, demand } of residents) for (const one of addresses) (demand ? taken : released).add(one);
  const reusable: number[] = [];
  for (let host = 2; host < 255; host++) {
    const own = addressesAt(host);
    if (own.some((one) => taken.has(one))) continue;
    if (own.some((one) => released.has(one))) reusable.push(host);
    else yield host;
  }
  yield* reusable;
}
