import type { Bindings } from '../../protocol/bindings.ts';
import { OPERATIONS } from '../../protocol/wire/operations.ts';
import { readPassively } from '../routing/passive.ts';
import { type ShardRef, shardRoute } from '../routing/tenant-routes.ts';

/** The database size of one replica, by a passive read; undefined if none responds. */
export async function shardSize(env: Bindings, ref: ShardRef): Promise<number | undefined> {
  return (await readPassively(shardRoute(env, ref), OPERATIONS.size, undefined, Date.now()))?.result();
}
