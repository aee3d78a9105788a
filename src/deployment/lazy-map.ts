import { mayLeaveMain } from '../keyspace/shards.ts';
import { type KeyspaceView, passiveOf } from '../keyspace/view.ts';
import { isPolicyKey, keysOf, type Store } from '../protocol/keyspace.ts';

/** A keyspace that waits for `loadMap` before any call that depends on the shard map. `open` uses what that has loaded. */
export function withLazyMap(
  open: () => KeyspaceView,
  loadMap: (freshness?: 'passive') => Promise<unknown>,
): KeyspaceView {
  const passive = mapped(
    () => passiveOf(open()),
    () => loadMap('passive'),
  );
  return { ...mapped(open, loadMap), passive };
}

function mapped(open: () => Store, loadMap: () => Promise<unknown>): Store {
  const run = <T>(needsMap: boolean, call: (store: Store) => Promise<T>): Promise<T> =>
    needsMap ? loadMap().then(() => call(open())) : call(open());
  return {
    get: (keys, consistency) => run(keys.some(mayLeaveMain), (store) => store.get(keys, consistency)),
    list: (request) => run(mayLeaveMain(request.prefix), (store) => store.list(request)),
    watch: (request, signal) => run(mayLeaveMain(request.prefix), (store) => store.watch(request, signal)),
    propose: (batch, policyRevision) =>
      run(
        keysOf(batch).some((key) => isPolicyKey(key) || mayLeaveMain(key)),
        (store) => store.propose(batch, policyRevision),
      ),
    work: (...query) => run(true, (store) => store.work(...query)),
    policyRevision: () => open().policyRevision(),
    policyChanges: (after) => open().policyChanges(after),
  };
}
