import { mayLeaveMain } from '../keyspace/shared/shards.ts';
import type { KeyspaceView, PolicyView } from '../keyspace/shared/view.ts';
import { isPolicyKey, type Keyspace, keysOf } from '../protocol/storage/keyspace.ts';

/** A view that waits for `loadMap` before any call that depends on the shard map. `open` uses what that has loaded. */
export function withLazyMap(
  open: () => KeyspaceView,
  loadMap: (freshness?: 'passive') => Promise<unknown>,
): KeyspaceView {
  const loaded = (): Promise<KeyspaceView> => loadMap().then(open);
  return {
    ...mapped(open, loadMap),
    passive: mapped(
      () => open().passive,
      () => loadMap('passive'),
    ),
    outbox: { work: async (...query) => (await loaded()).outbox.work(...query) },
    replicas: {
      // Without the map, any key may be in another shard.
      latestRevision: () => undefined,
      outboxOf: (shard) => ({
        work: async (...query) => (await loaded()).replicas.outboxOf(shard)?.work(...query) ?? [],
      }),
      bootstrap: () => open().replicas.bootstrap(),
      // Each call opens a view of its own.
      unlock: () => undefined,
      enforcePolicy: async (revision) => (await loaded()).replicas.enforcePolicy(revision),
      awaitApplied: async () => (await loaded()).replicas.awaitApplied(),
    },
  };
}

function mapped(open: () => PolicyView, loadMap: () => Promise<unknown>): PolicyView {
  const run = <T>(needsMap: boolean, call: (records: Keyspace) => Promise<T>): Promise<T> =>
    needsMap ? loadMap().then(() => call(open().records)) : call(open().records);
  return {
    records: {
      get: (keys, consistency) => run(keys.some(mayLeaveMain), (records) => records.get(keys, consistency)),
      list: (request) => run(mayLeaveMain(request.prefix), (records) => records.list(request)),
      watch: (request, signal) => run(mayLeaveMain(request.prefix), (records) => records.watch(request, signal)),
      propose: (batch, policyRevision) =>
        run(
          keysOf(batch).some((key) => isPolicyKey(key) || mayLeaveMain(key)),
          (records) => records.propose(batch, policyRevision),
        ),
    },
    policy: {
      policyRevision: () => open().policy.policyRevision(),
      policyChanges: (after) => open().policy.policyChanges(after),
    },
  };
}
