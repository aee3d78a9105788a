/** Turns a pod's extended resources into the requests of a claim, where a DeviceClass provides them. */

import { nameOf } from '../../../apiserver/resources/change.ts';
import { CLASS_PREFIX } from '../../../machinery/api/extended-resource-claims.ts';
import { at, mapOf, objects, quantity, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { unitsOf } from '../../../machinery/api/quantity.ts';
import { compareText } from '../../../util/go-strings.ts';
import { spend } from '../../../util/work-meter.ts';

/** What one container asks of one resource. */
export interface ContainerRequest {
  container: string;
  /** The name that a request for it gets. */
  name: string;
  count: number;
  /** An init container, whose devices later containers can use again. */
  isShortLived: boolean;
}

/** By resource, in the order of the containers. */
export type ExtendedRequests = Map<string, ContainerRequest[]>;

/** Undefined if the pod has none. */
export function extendedRequestsOf(spec: JsonObject): ExtendedRequests | undefined {
  const initContainers = objects(spec.initContainers);
  const byResource: ExtendedRequests = new Map();
  for (const [i, container] of [...initContainers, ...objects(spec.containers)].entries()) {
    const requests = mapOf(at(container, 'resources', 'requests'));
    const isShortLived = i < initContainers.length && container.restartPolicy !== 'Always';
    for (const [j, resource] of Object.keys(requests).sort(compareText).entries()) {
      const count = resource.includes('/') ? Number(unitsOf(quantity(requests[resource]), 0)) : 0;
      if (count === 0) continue;
      if (!byResource.has(resource)) byResource.set(resource, []);
      const name = `container-${i}-request-${j}`;
      byResource.get(resource)!.push({ container: text(container.name), name, count, isShortLived });
    }
  }
  return byResource.size > 0 ? byResource : undefined;
}

/** The name of the class for each resource. Of several, the newest wins, and then the first by name. */
export function classesByResource(classes: Iterable<KubeObject>): Map<string, string> {
  const createdAt = ({ metadata }: KubeObject): string => metadata.creationTimestamp ?? '';
  const winnersLast = [...classes].sort(
    (a, b) => compareText(createdAt(a), createdAt(b)) || compareText(nameOf(b), nameOf(a)),
  );
  return new Map(
    winnersLast.flatMap((one) =>
      [CLASS_PREFIX + nameOf(one), text(at(one, 'spec', 'extendedResourceName'))].map((resource): [string, string] => [
        resource,
        nameOf(one),
      ]),
    ),
  );
}

/** An init container uses the devices of later containers first, and then one request that all init containers share. */
function shareDevices(all: readonly ContainerRequest[]): { own: ContainerRequest[]; uses: [string, string][] } {
  const lasting = all.filter(({ isShortLived }) => !isShortLived);
  const uses = lasting.map(({ container, name }): [string, string] => [container, name]);
  const extra: [string, string][] = [];
  let largest: ContainerRequest | undefined;
  for (const [i, one] of all.entries()) {
    if (!one.isShortLived) continue;
    spend(10 * all.length);
    let missing = one.count;
    for (const later of all.slice(i).filter(({ isShortLived }) => !isShortLived)) {
      if (missing > 0) uses.push([one.container, later.name]);
      missing -= later.count;
    }
    if (missing <= 0) continue;
    extra.push([one.container, '']);
    uses.push(extra.at(-1)!);
    if (missing > (largest?.count ?? 0)) largest = { ...one, count: missing };
  }
  for (const use of extra) use[1] = largest!.name;
  return { own: largest ? [largest, ...lasting] : lasting, uses };
}

export interface ExtendedClaim {
  /** The claim's `spec.devices`. */
  spec: JsonObject;
  /** For the pod's `extendedResourceClaimStatus`. */
  requestMappings: JsonObject[];
}

export function extendedClaimOf(
  wanted: ExtendedRequests,
  resources: readonly string[],
  classes: ReadonlyMap<string, string>,
): ExtendedClaim {
  const perResource = resources.toSorted(compareText).map((name) => ({ name, ...shareDevices(wanted.get(name)!) }));
  const requests = perResource.flatMap(({ name: resource, own }) =>
    own.map(({ name, count }) => ({
      name,
      exactly: { deviceClassName: classes.get(resource)!, allocationMode: 'ExactCount', count },
    })),
  );
  return {
    spec: { requests: requests.sort((a, b) => compareText(a.name, b.name)) },
    requestMappings: perResource.flatMap(({ name: resourceName, uses }) =>
      uses.map(([containerName, requestName]) => ({ containerName, resourceName, requestName })),
    ),
  };
}
