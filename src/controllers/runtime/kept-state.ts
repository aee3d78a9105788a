/** State that an item keeps between its runs, so that a run costs what has changed and not what there is. */
import type { ControllerClient } from './client.ts';
import type { DerivedState } from './view-cache.ts';

export interface StateRules<S> {
  /** Names the state. Only one item may use it. */
  id: string;
  /** Whatever the state depends on besides its views. Another version replaces it. */
  version?: string;
  /** The state of a cluster without objects. */
  create(): S;
  /** Brings the state up to date, usually through a `ViewCursor` for each view. It may pause. */
  update(state: S): Promise<void>;
}

/**
 * The state as of now. It lives in the views' memory, and starts empty after an eviction, a restart, a restore, or an error
 * in `update`. So it may hold nothing that the stored objects do not give.
 */
export async function keptState<S extends DerivedState>(
  cluster: ControllerClient,
  { id, version = '', create, update }: StateRules<S>,
): Promise<S> {
  const { views } = cluster.connection.run;
  const state = (views.takeState(id, version) as S | undefined) ?? create();
  await update(state);
  views.keepState(id, version, state, cluster.viewsRead);
  return state;
}
