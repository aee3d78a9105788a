import type { Bindings } from '../protocol/bindings.ts';
import { readPassively } from './passive.ts';
import { type ShardRef, shardRoute } from './tenant-routes.ts';

/** The database size of one replica, by a passive read; undefined if none responds. */
export async function shardSize(env: Bindings, ref: ShardRef): Promise<number | undefined> {
  const payload = await readPassively(shardRoute(env, ref), 'size', new Uint8Array(), Date.now());
  return payload && Number(new TextDecoder().decode(payload));
}
