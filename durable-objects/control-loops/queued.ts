import { ConnectionQueue, withQueue } from '../../src/apiserver/outbound/connection-queue.ts';
import type { LoopConnection } from '../../src/controllers/connection.ts';

/** So that the items that wait for one hanging webhook leave connections for other peers, and for the replicas. */
const RESERVED_CONNECTIONS = 2;

/** All calls to peers from one Durable Object share its connections, also those of the API calls that it serves. */
export function queued(connection: LoopConnection): LoopConnection {
  const queue = new ConnectionQueue(RESERVED_CONNECTIONS);
  const api: LoopConnection['api'] = (request) => withQueue(queue, () => connection.api(request));
  const outbound: LoopConnection['outbound'] = (request) => withQueue(queue, () => connection.outbound(request));
  return Object.create(connection, { api: { value: api }, outbound: { value: outbound } });
}
