/** Builds the routes to a tenant's shards. */

import type { Bindings } from '../../protocol/bindings.ts';
import type { Placement } from '../../protocol/groups/placement.ts';
import type { Store } from '../../protocol/storage/keyspace.ts';
import type { Keep } from '../../protocol/wire/channel.ts';
import { MAIN, type ShardSpec } from '../shared/shards.ts';
import type { ShardView } from '../shared/view.ts';
import { type Route, routeTo } from './route.ts';
import type { TenantMemory } from './tenant-memory.ts';

/** A tenant's shards; `replicas` are the first members of `main`. */
export interface ShardedTenant {
  uid: string;
  name?: string;
  replicas: readonly number[];
  together: boolean;
  /** See `RouteOptions`. */
  create?: boolean;
  isNew?: boolean;
  rebuilt?: boolean;
  existed?: ((shard: string) => Promise<boolean>) | undefined;
  placement?: Placement;
  shards: readonly ShardSpec[];
  /** Shared by all of the tenant's clients in an isolate. Absent: each has its own. */
  memory?: TenantMemory;
  /** Loads the current settings, after a call has met a shard that is purged. */
  onRetired?: () => Promise<unknown>;
  /** Wraps the client of `main`, below the isolate's caches. */
  decorate?: (client: Store) => ShardView;
}

/** Undefined if the tenant has no shard of that name. */
export function routeOf(env: Bindings, tenant: ShardedTenant, name: string, keep?: Keep): Route | undefined {
  const { uid, replicas, together, create, placement, shards, memory } = tenant;
  const existed = tenant.existed?.bind(undefined, name);
  const members = name === MAIN ? replicas : shards.find((spec) => spec.name === name)?.replicas;
  return (
    members &&
    routeTo(env, uid, name, members, {
      cluster: tenant.name,
      keep,
      together,
      create,
      isNew: tenant.isNew,
      rebuilt: name === MAIN && tenant.rebuilt,
      existed,
      placement,
      memory: memory?.shard(name),
    })
  );
}

/** The address of one shard, by default `main`, as in a directory entry. */
export interface ShardRef {
  uid: string;
  name?: string;
  shard?: string;
  placement: Placement;
  members: readonly number[];
}

/** A route for one management task. It shares no memory and never creates the shard. */
export function shardRoute(env: Bindings, { uid, name, shard = MAIN, members, placement }: ShardRef): Route {
  return routeTo(env, uid, shard, members, { cluster: name, placement, create: false });
}
