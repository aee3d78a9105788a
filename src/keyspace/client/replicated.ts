import type { Keyspace } from '../../protocol/storage/keyspace.ts';
import type { GetRequest } from '../../protocol/wire/messages.ts';
import { OPERATIONS } from '../../protocol/wire/operations.ts';
import { type Route, tryCall } from '../routing/route.ts';

/** A replica waits 3 s for a revision. */
const TIMEOUT_MS = 4_000;

/** Waits until each replica has applied every write acknowledged so far. Returns how many did not confirm that. */
export async function awaitShard(route: Route, shard: Keyspace): Promise<number> {
  const [{ revision }] = await Promise.all([shard.get([], { type: 'linearizable' }), route.learn(Date.now())]);
  const request: GetRequest = { keys: [], consistency: { type: 'notOlderThan', revision } };
  const responses = await Promise.all(
    route.members.map((id) => tryCall(route, id, OPERATIONS.get, request, TIMEOUT_MS)),
  );
  return responses.filter((response) => response?.status !== 'ok').length;
}
