/** Summaries of the objects that pass a filter. */
import type { KubeObject } from '../../src/api/object.ts';
import type { Resource } from '../../src/api/resource.ts';
import { keyOf } from '../../src/resources/keys.ts';
import type { Cluster, Filter } from './cluster.ts';

export interface View<T> {
  /** Identifies `summarize`. Include whatever it depends on besides the object. */
  name: string;
  resource: Resource;
  filter: Filter;
  /** A pure function. Its results are shared between runs and must not be changed. `undefined` leaves the object out. */
  summarize: (object: KubeObject) => T | undefined;
}

/** A linearizable read, by storage key. Must not be called from a visitor of `Cluster.each`. */
export async function readView<T>(cluster: Cluster, view: View<T>): Promise<ReadonlyMap<string, T>> {
  const summaries = new Map<string, T>();
  await cluster.each(view.resource, view.filter, (object) => {
    const summary = view.summarize(object);
    const key = keyOf(view.resource, object.metadata.namespace ?? '', object.metadata.name!);
    if (summary !== undefined) summaries.set(key, structuredClone(summary));
  });
  return summaries;
}
