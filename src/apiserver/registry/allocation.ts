import type { KubeObject } from '../../machinery/api/object.ts';
import type { Operation } from '../../protocol/storage/keyspace.ts';
import type { Allocate, Scope } from '../resources/scope.ts';
import { fenceOnAllocation, fenceOnTakeover } from './allocation-fence.ts';
import { markQuota, releaseQuota } from './quotas.ts';
import { allocateService, releaseService } from './services/allocate.ts';

/** What commits beside the objects of a resource when they come and change, and when they go. */
interface Allocator {
  allocate: (scope: Scope) => Allocate | undefined;
  release?: (object: KubeObject) => Operation[];
}

const allocators: ReadonlyMap<string, Allocator> = new Map<string, Allocator>([
  ['/services', { allocate: allocateService, release: releaseService }],
  ['/resourcequotas', { allocate: markQuota, release: releaseQuota }],
  ['coordination.k8s.io/leases', { allocate: fenceOnTakeover }],
  ['resource.k8s.io/resourceclaims/status', { allocate: fenceOnAllocation }],
]);

const allocatorFor = ({ resource }: Scope, subresource = '') =>
  allocators.get(`${resource.group}/${resource.resource}${subresource && `/${subresource}`}`);

/** How writes of a resource allocate what commits beside the object, if they do: addresses, ports, marks of quotas. */
export const allocatorOf = (scope: Scope): Allocate | undefined =>
  allocatorFor(scope, scope.subresource)?.allocate(scope);

/** The operations that give back what was allocated to an object that goes. */
export const releasesOf = (scope: Scope, object: KubeObject): Operation[] =>
  allocatorFor(scope)?.release?.(object) ?? [];
