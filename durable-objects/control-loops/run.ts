import type { LoopConnection } from './connection.ts';
import type { Notes } from './notes.ts';
import type { ViewCache } from './view-cache.ts';

/** What the work queue gives to one run of an item. */
export interface Run {
  /** Set it if a write was rejected. The item is then retried with backoff, whatever its handler returns. */
  failed: boolean;
  notes: Notes;
  views: ViewCache;
  /** Writes an event, usually after this has returned. `write` must not reject. */
  record(name: string, write: () => Promise<void>): Promise<void>;
}

/** The connection for a run. It calls `progress` at the end of each read and API call. */
export function withRun(connection: LoopConnection, run: Run, progress: () => void): LoopConnection {
  const { keyspace } = connection;
  const api: LoopConnection['api'] = (request) => connection.api(request).finally(progress);
  const list: typeof keyspace.list = (request) => keyspace.list(request).finally(progress);
  const get: typeof keyspace.get = (keys, consistency) => keyspace.get(keys, consistency).finally(progress);
  return Object.create(connection, {
    run: { value: run },
    api: { value: api },
    keyspace: { value: { ...keyspace, list, get } },
  });
}
