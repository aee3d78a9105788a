import type { Bindings } from '../protocol/bindings.ts';
import { readPassively } from './passive.ts';
import { mainRoute, type ShardRef } from './tenant-routes.ts';

/** The database size of one replica of `main`, by a passive read; undefined if none responds. */
export async function shardSize(env: Bindings, ref: ShardRef): Promise<number | undefined> {
  const payload = await readPassively(mainRoute(env, ref), 'size', new Uint8Array(), Date.now());
  return payload && Number(new TextDecoder().decode(payload));
}
