import type { LoopConnection } from '../../src/controllers/connection.ts';
import type { Run } from '../../src/controllers/run.ts';

/** The connection for a run. It calls `progress` at the end of each read and API call. */
export function withRun(connection: LoopConnection, run: Run, progress: () => void): LoopConnection {
  const { keyspace, api: send } = run.reads.over(connection);
  const api: LoopConnection['api'] = (request) => send(request).finally(progress);
  const list: typeof keyspace.list = (request) => keyspace.list(request).finally(progress);
  const get: typeof keyspace.get = (keys, consistency) => keyspace.get(keys, consistency).finally(progress);
  return Object.create(connection, {
    run: { value: run },
    api: { value: api },
    keyspace: { value: { ...keyspace, list, get } },
  });
}
