import type { Keyspace } from '../protocol/keyspace.ts';
import { decodeAnswer, encodeGet } from '../protocol/messages.ts';
import { logPlatformError } from '../protocol/platform-errors.ts';
import type { Route } from './route.ts';

/** A replica waits 3 s for a revision. */
const TIMEOUT_MS = 4_000;

/** Waits until each replica has applied every write acknowledged so far. Returns how many did not confirm that. */
export async function awaitShard(route: Route, shard: Keyspace): Promise<number> {
  const [{ revision }] = await Promise.all([shard.get([], { type: 'linearizable' }), route.learn(Date.now())]);
  const body = encodeGet({ keys: [], consistency: { type: 'notOlderThan', revision } });
  const confirms = async (id: number): Promise<boolean> => {
    try {
      return decodeAnswer(await route.link(id).call('get', body, TIMEOUT_MS)).status === 'ok';
    } catch (error) {
      logPlatformError(`call to replica ${route.shard}/${id}`, error);
      return false;
    }
  };
  return (await Promise.all(route.members.map(confirms))).filter((confirmed) => !confirmed).length;
}
