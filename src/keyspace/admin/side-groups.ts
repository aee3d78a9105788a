/** Creates, finds and erases the Raft groups of shards beside `main`. */

import type { Bindings } from '../../protocol/bindings.ts';
import { firstLayout } from '../../protocol/storage/layout.ts';
import { Client } from '../client/client.ts';
import { purgeShard } from '../routing/purge.ts';
import { routeTo } from '../routing/route.ts';
import type { ShardRef } from '../routing/tenant-routes.ts';
import { RUNTIME } from '../shared/dependencies.ts';
import { readIdentities, withFounders } from './founders.ts';
import { LayoutStore } from './layout-store.ts';

export type SideRef = ShardRef & { shard: string };

/** The state of the objects at a group's first ids. A failed purge may have left one behind. */
export interface Sighting {
  state: 'unused' | 'used' | 'purged';
  unreachable: number[];
}

export interface SideGroups {
  look(ref: SideRef): Promise<Sighting>;
  /** Bootstraps the group. Returns its first members, which are a majority of `ref.members`. Idempotent. */
  found(ref: SideRef): Promise<readonly number[]>;
  purge(ref: SideRef, lost: readonly number[]): Promise<unknown>;
}

export const sideGroups = (env: Bindings): SideGroups => ({
  async look(ref) {
    const seen = await readIdentities(env, ref);
    const isPurged = seen.some((one) => one?.tombstone && !one.tombstone.forwarding);
    const unreachable = ref.members.filter((_, i) => seen[i] === undefined);
    return { state: isPurged ? 'purged' : seen.some(Boolean) ? 'used' : 'unused', unreachable };
  },
  async found(ref) {
    const { uid, shard, members, placement } = await withFounders(env, ref);
    const route = routeTo(env, uid, shard, members, { placement, cluster: ref.name });
    await new LayoutStore(new Client(route, RUNTIME)).update((layout) => layout ?? firstLayout(placement));
    return members;
  },
  purge: (ref, lost) => purgeShard(env, ref, lost),
});
