/** Summaries of the objects that pass a filter, brought up to date by reading only what has changed. */

import { collectionPrefix } from '../apiserver/resources/keys.ts';
import { type Query, visitPage } from '../keyspace/single-page.ts';
import type { KubeObject } from '../machinery/api/object.ts';
import type { Resource } from '../machinery/api/resource.ts';
import { decodeStored } from '../machinery/codec/stored.ts';
import type { Revision, StoredRecord } from '../protocol/keyspace.ts';
import type { Cluster, Filter } from './cluster.ts';
import { pageByPage } from './task.ts';
import { type Entry, entryOf, type Snapshot, snapshotOf } from './view-cache.ts';

export interface View<T> {
  /** Identifies `summarize`, together with `version`. */
  name: string;
  /** Whatever `summarize` depends on besides the object. Another version replaces the cached summaries. */
  version?: string;
  resource: Resource;
  filter: Filter;
  /** A pure function. Its results are shared between runs, and frozen. `undefined` leaves the object out. */
  summarize: (object: KubeObject) => T | undefined;
}

type Summarize<T> = (record: StoredRecord) => T | undefined;

/**
 * A read of the current state, by storage key and in its order. The result never changes, and is the same Map as long as no
 * record does. It may pause, so it must not be called from a visitor of `Cluster.each` or in parallel branches.
 */
export function readView<T>(cluster: Cluster, view: View<T>): Promise<ReadonlyMap<string, T>> {
  const { name, version = '', resource, filter, summarize } = view;
  return read(cluster, name, version, queryOf(resource, filter), (record) => summarize(decodeStored(record)));
}

/** As {@link readView}, without reading any value. */
export function readKeys(cluster: Cluster, resource: Resource, filter: Filter): Promise<ReadonlyMap<string, true>> {
  return read(cluster, '', '', { ...queryOf(resource, filter), keysOnly: true }, () => true);
}

const queryOf = (resource: Resource, { namespace = '', ...rest }: Filter): Query => ({
  ...rest,
  prefix: collectionPrefix(resource, namespace, []),
});

/** Takes no lock, which a paused item would keep. Each reader builds on the snapshot that it found, and the newest stays. */
async function read<T>(
  cluster: Cluster,
  name: string,
  version: string,
  query: Query,
  summarize: Summarize<T>,
): Promise<ReadonlyMap<string, T>> {
  const cache = cluster.connection.run.views;
  const id = JSON.stringify([name, query]);
  const base = (cache?.get(id, version) ?? snapshotOf(0, [])) as Snapshot<T>;
  const next = await refresh(cluster, query, base, summarize);
  cache?.offer(id, version, next);
  return next.summaries;
}

/**
 * Pages are read at different revisions. The result has that of the first, so the next refresh reads again whatever
 * changed between them.
 */
async function refresh<T>(
  cluster: Cluster,
  query: Query,
  base: Snapshot<T>,
  summarize: Summarize<T>,
): Promise<Snapshot<T>> {
  const changes = new Map<string, Entry<T> | undefined>();
  let revision: Revision | undefined;
  let since = { revision: base.revision, records: base.entries.length };
  /** Set once the replica has responded with all records in place of the changed ones. */
  let earlier: Map<string, Entry<T>> | undefined;
  await pageByPage(cluster.pause, async (after) => {
    let restarts = false;
    const next = await visitPage(cluster.connection.keyspace, { ...query, after, since }, (records, page) => {
      if (page.removed === undefined && earlier === undefined) {
        earlier = new Map(base.entries.map((entry) => [entry.key, entry]));
        [since, revision, restarts] = [{ revision: 0, records: 0 }, undefined, after !== ''];
        changes.clear();
        if (restarts) return;
      }
      revision ??= page.revision;
      for (const key of page.removed ?? []) changes.set(key, undefined);
      for (const record of records) {
        const known = earlier?.get(record.key);
        changes.set(record.key, known?.revision === record.modRevision ? known : entryOf(record, summarize(record)));
      }
    });
    return restarts ? '' : next;
  });
  const kept = earlier !== undefined ? [] : base.entries.filter(({ key }) => !changes.has(key));
  const added = [...changes.values()].filter((entry) => entry !== undefined);
  const isSame =
    kept.length + added.length === base.entries.length && added.every((entry) => earlier?.get(entry.key) === entry);
  return isSame ? { ...base, revision: revision! } : snapshotOf(revision!, kept.concat(added));
}
